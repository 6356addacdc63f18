#!/usr/bin/env bash
# Checks the model of the lock: the protocol must be correct, and planted bugs must be found. It needs
# spin and a C compiler, and installs nothing. The last line is "N passed, N failed".
set -euo pipefail
model=$(cd "$(dirname "$0")" && pwd)/lock.pml

command -v spin >/dev/null || { echo "check.sh: spin is missing (Debian: apt-get install spin)" >&2; exit 2; }
cc=$(command -v "${CC:-cc}" || command -v gcc || command -v clang) ||
  { echo "check.sh: a C compiler is missing (Debian: apt-get install gcc libc6-dev)" >&2; exit 2; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
passed=0 failed=0

# check NAME EXPECTED [SPIN-FLAG...] searches all states. EXPECTED is "correct", or the error that must
# be found.
check() {
  local name=$1 expected=$2 optimize=-O0 out found states
  shift 2
  rm -f lock.pml.trail
  cp "$model" lock.pml
  [[ $expected != correct ]] || optimize=-O1 # a bug is found before the compiler would be done
  out=$(spin -a "$@" lock.pml 2>&1 && "$cc" "$optimize" -w -DMEMLIM=2000 -DCOLLAPSE -DNOFAIR -o pan pan.c 2>&1 &&
    timeout 300 ./pan -a -w24 -m1000000 2>&1) || out+=$'\nit did not run'
  found=$(grep -m1 -oE 'assertion violated|acceptance cycle|it did not run|max search depth too small|Search not completed' <<<"$out") ||
    found=correct
  states=$(sed -nE 's/^ *([0-9.e+]+) states, stored.*/\1/p' <<<"$out")
  if [[ $found == "$expected" && -n $states ]]; then
    passed=$((passed + 1))
    printf 'ok    %-58s %7s states\n' "$name" "$states"
    return
  fi
  failed=$((failed + 1))
  printf 'FAIL  %s: expected "%s", found "%s"\n%s\n' "$name" "$expected" "$found" "$out"
  [[ ! -e lock.pml.trail ]] || spin -t "$@" lock.pml || true # prints the steps that lead to the error
}

check "mutex" correct
check "mutex whose TTL is long" correct -DLONG=1
check "semaphore" correct -DPERMITS=2
check "readers and a writer" correct -DREADERS=1

check "bug: a release does not check who holds the lock" "assertion violated" -DBUG=RELEASE
check "bug: a waiter returns with its first lease" "assertion violated" -DBUG=UNCONFIRMED
check "bug: a clean-up releases a token that is still in use" "assertion violated" -DBUG=CLEANUP
check "bug: a late poll shortens the lease" "assertion violated" -DBUG=SHORTEN
check "bug: an unwanted lock is not released" "acceptance cycle" -DBUG=DEAF -DLONG=1
check "bug: a waiter in the queue does not poll" "acceptance cycle" -DBUG=LAZY

echo "$passed passed, $failed failed"
((failed == 0))
