# shellcheck shell=bash
# Runs the steps of `steps.sh` for .ci/run and .ci/full: chooses them, bounds and measures them, and prints the summary.
# A step that fails stops only the steps that need it.

source .ci/cache.sh
source .ci/steps.sh

declare -A budget_of=() lane_of=() steps_of_lane=()
all_steps=() only_in_full=()

# begin TIER [STEP...]: chooses the named steps and those that they need, or else all.
begin() {
  export tier=$1 chosen=' '
  shift
  local name run full
  # shellcheck disable=SC2034 # `tier` names one of them.
  while read -r name run full; do
    if [ "${!tier}" = - ]; then
      only_in_full+=("$name")
    else
      all_steps+=("$name")
      budget_of[$name]=${!tier}
    fi
  done < <(grep '^[a-z]' .ci/budgets)
  [ $# -gt 0 ] || set -- "${all_steps[@]}"
  for name in "$@"; do
    if [ -z "${budget_of[$name]:-}" ]; then
      echo "ci: there is no step $name; .ci/$tier has: ${all_steps[*]}" >&2
      exit 2
    fi
    chosen+="system $(needs_of "$name") $name "
  done

  enter_cache
  # The steps expect what is built in ./target.
  unset CARGO_TARGET_DIR
  # For each step STEP.log, STEP.times, STEP.passed, and STEP.kept if it runs beside others.
  state=$(mktemp -d)
  export STRAND_TEST_SKIPPED=$state/skipped
  touch "$state/table" "$STRAND_TEST_SKIPPED"
  trap summarize EXIT
  trap 'exit 130' INT TERM HUP
}

# step STEP...: runs steps one after the other.
step() {
  local name
  for name in "$@"; do
    run_step "$name"
  done
}

# beside STEP...: the same in the background. Their output is printed when they are awaited.
beside() {
  local name
  (
    trap 'stop_jobs; exit 130' TERM
    for name in "$@"; do
      run_step "$name" >"$state/$name.kept" 2>&1
    done
  ) &
  steps_of_lane[$!]=$*
  for name in "$@"; do
    lane_of[$name]=$!
  done
}

# await STEP: waits for the `beside` that has this step.
await() {
  local lane=${lane_of[$1]} name
  wait "$lane" || true
  for name in ${steps_of_lane[$lane]}; do
    cat "$state/$name.kept"
  done
}

run_step() {
  local name=$1 log=$state/$1.log need pid since=$SECONDS status=0 outcome=passed
  is_chosen "$name" || return 0
  for need in $(needs_of "$name"); do
    if [ ! -e "$state/$need.passed" ]; then
      list_skip "the step $name" "it needs $need"
      return
    fi
  done
  printf '\nci: ===== %s =====\n' "$name"
  local limit=$((budget_of[$name] * ${STRAND_CI_PATIENCE:-2}))
  touch "$log"
  # `timeout` makes a process group, so that what the step started ends with it. In the background, so that traps run at once.
  timeout --kill-after=60 "$limit" bash .ci/measured "$name" "$state/$name.times" </dev/null >>"$log" 2>&1 9>&- &
  pid=$!
  tail --pid=$pid --sleep-interval=0.2 --lines=+1 --follow "$log" &
  wait $pid || status=$?
  wait $! || true
  local wall=$((SECONDS - since))
  if [ "$status" = 0 ]; then
    touch "$state/$name.passed"
  elif [ "$wall" -ge "$limit" ]; then
    outcome="FAILED: stopped at its limit of $limit s"
  else
    outcome="FAILED with status $status"
  fi
  echo "ci: $name $outcome"
  print_row "$name" "$wall" "$(cpu_seconds "$state/$name.times")" "${budget_of[$name]}" "$outcome" >>"$state/table"
}

# cpu_seconds FILE...: the sum of what `times` wrote there.
cpu_seconds() {
  cat "$@" 2>/dev/null | tr , . | awk -F '[ms ]+' '{ sum += 60 * ($1 + $3) + $2 + $4 } END { printf "%.0f", sum }' || true
}

print_row() {
  printf '%-14s %7s %7s %7s  %s\n' "$@"
}

stop_jobs() {
  # shellcheck disable=SC2046
  kill $(jobs -p) 2>/dev/null || true
  wait
}

# failures LOG: the panics of Rust's tests, which may be far from the end; or else the end.
failures() {
  if grep -q '^test result: FAILED' "$1"; then
    sed -n '/^failures:$/,/^test result: FAILED/p' "$1" | grep -A 8 ' panicked at ' | cut -c -500 | head -n 60
    tail -n 10 "$1"
  else
    tail -n 60 "$1"
  fi
}

# Sets the exit status: 0 only if every chosen step has passed.
summarize() {
  local status=$? name failed=()
  trap '' INT TERM HUP
  set +e
  stop_jobs
  for name in "${all_steps[@]}"; do
    ! is_chosen "$name" || [ -e "$state/$name.passed" ] || failed+=("$name")
  done
  for name in "${failed[@]}"; do
    [ -e "$state/$name.log" ] && printf '\nci: ===== what failed in %s, again =====\n' "$name" && failures "$state/$name.log"
  done
  echo
  print_row step 'wall s' 'CPU s' budget ''
  cat "$state/table"
  print_row 'in all' "$SECONDS" "$(cpu_seconds "$state"/*.times)" '' ''
  if [ "$tier" = run ]; then
    echo "the long parts of the suites, ${only_in_full[*]}: only .ci/full runs them" >>"$STRAND_TEST_SKIPPED"
  fi
  printf '\nci: skipped:\n'
  sort -u "$STRAND_TEST_SKIPPED" | sed 's/^/  /' | grep . || echo '  nothing'
  rm -rf "$state"
  if [ ${#failed[@]} -gt 0 ]; then
    echo "ci: not passed: ${failed[*]}"
    exit 1
  fi
  exit "$status"
}
