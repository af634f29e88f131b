export const HELP = `Usage: nestjs-redis-lock COMMAND [OPTIONS]

Commands:
  list [START]          Show the locks, or those whose keys begin with START
  inspect KEY           Show one lock in detail, and the job with this name
  release KEY           Take a lock from its holder, and notify the holder
  jobs [NAME]           Show the last run and the next tick of each job, or of one
  forget NAME           Delete the record of a job that no app has any more
  check                 Check whether locks work on the server
  help                  Print this text

The server:
  --url URL             redis://… or rediss://…; may be repeated (default: REDIS_URL)
  --prefix TEXT         The keyPrefix of the module (default: lock:)
  --client-prefix TEXT  The keyPrefix of the module's connection, if it has one
  --sentinel NAME       The URLs are Sentinels, and NAME is their master
  --cluster             The URLs are nodes of a Cluster (not needed for one URL)
  --quorum              The URLs are the independent servers of a quorum
  --tls-ca FILE         The certificate of a private CA
  --tls-cert FILE       A client certificate
  --tls-key FILE        The key of the client certificate
  --sni NAME            The server name for TLS (default: the host of a single server)
  --insecure            Accept any certificate, such as a self-signed one

Other options:
  --limit N             The most rows that list and jobs show (default: 1000)
  --ticks               Let list show the keys of the ticks of jobs
  --exit-code           Let jobs exit with 1 if a job is in trouble
  --yes                 Release without asking
  --json                Print one JSON object
  --help, -h            Print this text
  --version             Print the version
  Put options after the command, because npx --no keeps those before it for itself.

Environment:
  REDIS_URL             One URL, or several with spaces between them. Put passwords here.
  REDIS_HOST, REDIS_PORT, REDIS_PASSWORD
                        One server, if there is no URL
  REDIS_SENTINEL_USERNAME, REDIS_SENTINEL_PASSWORD
                        The login of the Sentinels. The URL has the login of the master.
  Without --url and REDIS_URL, the file .env in this folder adds the variables that are not set.

Exit codes:
  0  Success
  1  The lock is free, the job is unknown or in trouble, or check found a problem
  2  Wrong arguments
  3  Redis or a master of its Cluster could not be reached, or rejected a command
  4  Nothing was released, although the lock is taken`.split('\n');
