/** Whether a command failed because of another fault. */
export const isConnectionLost = (error) =>
  /Connection is closed|ECONNREFUSED|ECONNRESET|EPIPE|LOADING|Reached the max retries|not ready|Command timed out|READONLY|OOM |BUSY |MOVED|ASK |No node has slot|No node runs|CLUSTERDOWN|MASTERDOWN|NOREPLICAS|TRYAGAIN|slots cache|Too many Cluster redirections|startup nodes|was frozen|sentinels do not agree/.test(
    String(error),
  );
