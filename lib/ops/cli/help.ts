export const HELP = `Usage: nestjs-redis-lock COMMAND [OPTIONS]

Commands:
  list [START]          List the locks, or those whose keys start with START
  inspect KEY           Show one lock in detail, and the job with this name
  release KEY           Force-release a lock and notify its holder
  jobs [NAME]           Show the last run and next tick of all jobs, or of one job
  forget NAME           Delete the record of a job that no longer exists
  check                 Check whether locks work on the server
  help                  Show this help

Write KEY as list shows it: values in keys are escaped, such as %3A for ":".

Connection:
  --url URL             redis://… or rediss://…; may be repeated (default: REDIS_URL)
  --prefix TEXT         The module's keyPrefix (default: lock:)
  --client-prefix TEXT  The keyPrefix of the module's connection, if it has one
  --sentinel NAME       The URLs are Sentinels, and NAME is their master
  --cluster             The URLs are Cluster nodes (not needed for one URL)
  --quorum              The URLs are the independent servers of a quorum
  --tls-ca FILE         A private CA certificate
  --tls-cert FILE       A client certificate
  --tls-key FILE        The client certificate's key
  --sni NAME            The TLS server name (default: the host of a single server)
  --insecure            Accept any certificate, such as a self-signed one

Other options:
  --limit N             Maximum rows for list and jobs (default: 1000)
  --ticks               With list, also show job tick keys
  --exit-code           With jobs, exit with 1 if a job is in trouble, or there is none
  --yes                 Release without asking
  --json                Print one JSON object
  --help, -h            Show this help
  --version             Print the version
  Put options after the command, because npx --no consumes any that come before it.

Environment:
  REDIS_URL             One URL, or several separated by spaces. Put passwords here.
  REDIS_HOST, REDIS_PORT, REDIS_PASSWORD
                        One server. All three are ignored if there is a URL.
  REDIS_SENTINEL_USERNAME, REDIS_SENTINEL_PASSWORD
                        The Sentinel credentials. The master's go in the URL.
  Without --url or REDIS_URL, unset variables are read from .env in the current folder.

Exit codes:
  0  Success
  1  The lock is free, the job is unknown or in trouble, or check found a problem
  2  Invalid arguments
  3  Redis or a Cluster master could not be reached, or rejected a command
  4  Nothing was released, although the lock is not free`.split('\n');
