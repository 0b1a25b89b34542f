# shellcheck shell=bash
# Runs lists of commands side by side, and reports how long each command took.
#
# A lane is a list of commands that run one after the other. Many checks mostly wait for real time
# to pass, so there are more lanes than cores. A failed command does not stop its lane, so that one
# run shows every failure.

lanes_folder=$PWD/target/ci
failures_file=$lanes_folder/failures
lane_pids=()

# .ci/run installs mdBook here.
mdbook_prefix=${XDG_CACHE_HOME:-$HOME/.cache}/raft-lab-mdbook
PATH=$PATH:$mdbook_prefix/bin

# Empties the folder for the lanes' files, and makes sure that no lane outlives this script.
prepare_lanes() {
  rm -rf "$lanes_folder"
  mkdir -p "$lanes_folder"
  # The lanes copy this marker of a build folder. Cargo writes it only if it creates the folder.
  echo "Signature: 8a477f597d28d172789f06886806bc55" >target/CACHEDIR.TAG
  trap stop_lanes EXIT
}

stop_lanes() {
  local pid
  for pid in "${lane_pids[@]}"; do
    kill -- "-$pid" 2>/dev/null || true
  done
}

# run_timed LANE NICENESS COMMAND: runs a command, and then prints its output and its time.
run_timed() {
  local lane=$1
  local niceness=$2
  local command=$3
  local log=$lanes_folder/$lane.log
  local TIMEFORMAT='%0R %0U %0S'
  local result=passed
  local times wall user system
  if ! times=$({ time nice -n "$niceness" bash -ec "$command" >"$log" 2>&1 </dev/null; } 2>&1); then
    result=FAILED
    # The end of the output is repeated last, because a CI service may show only part of a long log.
    { echo "$command" && tail -n 30 "$log" | sed 's/^/  /'; } >"$log.failure"
    cat "$log.failure" >>"$failures_file"
  fi
  read -r wall user system <<<"${times##*$'\n'}"
  echo "CI: $result in $wall s ($((user + system)) CPU s), lane $lane: $command" >>"$log"
  # The lock keeps the output of two lanes apart.
  flock "$lanes_folder/output.lock" cat "$log"
}

# run_lane LANE NICENESS: runs the commands on standard input, and skips comments. A backslash at
# the end of a line continues the command.
run_lane() {
  local lane=$1
  local niceness=$2
  local start_time=$SECONDS
  local command
  # shellcheck disable=SC2162 # Without -r, `read` joins the continued lines.
  while read command; do
    if [[ -n $command && $command != '#'* ]]; then
      run_timed "$lane" "$niceness" "$command"
    fi
  done
  echo "CI: lane $lane took $((SECONDS - start_time)) s"
}

# copy_workspace FOLDER: copies the repository with everything that cargo has built in it.
copy_workspace() {
  mkdir "$1"
  {
    git ls-files -z --cached --others --exclude-standard
    printf '%s\0' .git target/debug target/CACHEDIR.TAG
  } |
    tar --create --format=posix --exclude=target/debug/incremental --null --files-from=- |
    tar --extract --directory="$1"
}

# start_lane LANE NICENESS: like run_lane, but in the background. The lane gets its own copy of the
# workspace, because cargo locks its build folder and many checks replace the solution.
start_lane() {
  local folder=$lanes_folder/$1
  local commands
  commands=$(cat)
  copy_workspace "$folder"
  # Job control gives the lane a process group, so that stop_lanes can stop all of it.
  set -m
  (
    set +m
    cd "$folder" || exit
    run_lane "$@" <<<"$commands"
  ) &
  lane_pids+=($!)
  set +m
}

wait_for_lanes() {
  local pid
  for pid in "${lane_pids[@]}"; do
    wait "$pid" || echo "a lane stopped before its last command" >>"$failures_file"
  done
  lane_pids=()
}

# Exits with code 1 if any command has failed so far.
exit_if_failed() {
  if [ -s "$failures_file" ]; then
    echo "CI: failed after $SECONDS s. The lanes' folders are in target/ci. These commands failed:"
    sed 's/^/  /' "$failures_file"
    exit 1
  fi
}
