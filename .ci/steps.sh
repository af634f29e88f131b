# What .ci/run and .ci/full share: their environment, and a way to run a step and to name what failed.
export CI=true NO_COLOR=1
export npm_config_update_notifier=false npm_config_audit=false npm_config_fund=false
# The tests and the sample find or start servers of their own.
unset REDIS_URL REDIS_SERVER_BIN FORCE_COLOR

scratch=$(mktemp -d)
trap finish EXIT
trap 'exit 130' INT TERM

# step COMMAND...: runs a command and returns its exit code. A failure is noted for the last lines of the run.
step() {
  local begin=$SECONDS status=0
  printf '\n=== %s\n' "$*"
  "$@" </dev/null 2>&1 | tee "$scratch/log" || status=$?
  echo "--- exit code $status after $((SECONDS - begin)) s"

  if ((status != 0)); then
    echo "FAILED: $*"
    # Jest and our own checks mark each failed test. Other tools end with their reason.
    { grep -E '^FAIL |^  ● ' "$scratch/log" || tail -n 20 "$scratch/log"; } | awk '!/● Console$/ && !seen[$0]++ { print "  " $0 }'
  fi >>"$scratch/failures"
  return "$status"
}

finish() {
  local status=$?
  echo
  if [[ -s $scratch/failures ]]; then
    cat "$scratch/failures"
    status=1
  elif ((status == 0)); then
    echo "All steps passed in $SECONDS s."
  fi
  rm -rf "$scratch"
  exit "$status"
}
