#!/bin/bash
# Queries the readiness endpoint of this pod's process, and prints the reason if it is not ready. Exits with 0
# if it is ready, otherwise with 1.
set -u
url=${NOVACRON_HEALTH_URL:-}
if [ -z "$url" ]; then
  echo "health-check: NOVACRON_HEALTH_URL is not set; the image sets it to the address that is asked" >&2
  exit 1
fi
answer=$(curl --silent --show-error --noproxy '*' --max-time 10 --write-out '\n%{http_code}' "$url" 2>&1)
failure=$?
code=${answer##*$'\n'}
answer=${answer%$'\n'*}
case $failure in
0) ;;
7)
  echo "unhealthy: nothing listens at $url: the program is starting or has ended; its log says more" >&2
  exit 1
  ;;
28)
  echo "unhealthy: $url gave no answer within 10 seconds: the program hangs or has too little CPU" >&2
  exit 1
  ;;
*)
  echo "unhealthy: $url can't be asked: ${answer%$'\n'*}" >&2
  exit 1
  ;;
esac
if [ "$code" != 200 ]; then
  printf 'unhealthy: %s answers with status %s:\n%s\n' "$url" "$code" "$answer" >&2
  exit 1
fi
printf 'healthy: %s\n%s\n' "$url" "$answer"
