"""The shell functions through which a start script calls the regional API.

They use only options that curl 7.61 (RHEL 8) has. curl's own `--retry` does not fit: it counts attempts
regardless of progress, and it does not repeat a request whose connection broke.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract.access import http_paths

RETRY_DELAY_SECONDS: Final = 5


def functions() -> list[str]:
    """Define `ask` and `retry`, which take curl's arguments and need the variables `API` and `RIGHT`."""
    stall, limit = http_paths.STALL_SECONDS, http_paths.RETRY_SECONDS
    return rf"""# Send one request, and abort it if nothing arrives for {stall} seconds. The API never
# redirects, so a redirect comes from a proxy and is an error.
ask() {{
  curl -g -L --max-redirs 0 --connect-timeout {stall} --speed-limit 1 --speed-time {stall} \
    -K - "$@" <<END_OF_OPTIONS
header = "Authorization: Bearer $RIGHT"
END_OF_OPTIONS
}}
# Repeat a request on new connections, which can reach another API server, until it has made no progress
# for {limit} seconds. After a failure, `code` is curl's exit code, and `status` describes the response.
retry() {{
  deadline= previous=
  until output=$(ask -f -w '|%{{http_code}} %{{size_download}} %{{content_type}}' "$@"); do
    code=$? status=${{output##*|}}
    # Repeating does not fix the URL, a local write, a range, a redirect, a certificate or a refusal.
    case "$code" in 1 | 3 | 23 | 33 | 47 | 51 | 60 | 77 | 127) return 1 ;; esac
    case "$status" in 408* | 429*) ;; 4* | 507*) return 1 ;; esac
    # New data is progress. The same beginning of a response is not.
    case "$status" in
      ???" 0 "*) ;;
      206*) deadline= ;;
      *) [ "$output" = "$previous" ] || deadline= ;;
    esac
    previous=$output
    now=$(date +%s) || return 1
    [ "$now" -lt "${{deadline:=$((now + {limit}))}}" ] || {{
      echo "Requests to $API have made no progress for {limit} seconds (curl exit code $code, HTTP status" \
        "${{status%% *}}). Check the connection and GET $API{http_paths.API_REGION}, then try again." >&2
      return 1
    }}
    sleep {RETRY_DELAY_SECONDS}
  done
  printf %s "${{output%|*}}"
}}""".splitlines()
