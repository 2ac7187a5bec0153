# `step NAME COMMAND...` runs a command, and a table of durations is printed on exit.
declare -a names=() seconds=() results=()

step() {
  local name=$1 begin=$SECONDS status=0
  shift
  printf '\n==> %s: %s\n' "$name" "$*"
  "$@" || status=$?
  names+=("$name") seconds+=($((SECONDS - begin))) results+=("$status")
  return "$status"
}

summary() {
  printf '\n==> duration of each step\n'
  for i in "${!names[@]}"; do
    printf '%6d s  %-8s %s\n' "${seconds[$i]}" "$([ "${results[$i]}" = 0 ] && echo ok || echo "exit ${results[$i]}")" "${names[$i]}"
  done
  printf '%6d s  total\n' "$SECONDS"
}
trap summary EXIT
