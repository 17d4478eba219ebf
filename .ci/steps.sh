# shellcheck shell=bash
# The steps of .ci/run and .ci/long, with their prerequisites. A run ends with the skipped tests, the time of each step,
# what it could not run and how to get that, and the totals.
#
#   LAB                    The lab, a program that provides a Kubernetes cluster. The default is ../shared/lab/lab.
#   CONCORD_IMAGE          Without a lab, the image to test on the cluster of the current kubectl context. That cluster
#                          must be disposable: see test/e2e/README.md.
#   CONCORD_TEST_CHANNELS  The folder with the channels' samples. The default is ../shared/channels.
#   CI                     If `true`, a step that lacks a prerequisite fails instead of being skipped. To do without the
#                          lab or the samples, set their variable to an empty value.

# These do not depend on timing, so they use the cores while the next steps wait for the disk, pods and elections.
IN_BACKGROUND=(format types lint alerts last-release)
WAITING=(kubernetes)
# These need a cluster, or a program that the lab builds.
USE_LAB=(alerts kubernetes e2e)

contains() { [[ " ${*:2} " == *" $1 "* ]]; }
have() { for program in "$@"; do command -v "$program" >/dev/null || return 1; done; }
is_ci() { [ "${CI:-}" = true ]; }
fail() { echo "$1" >&2 && exit 1; }

# Outside CI, a default that does not exist counts as empty. A path that was given must always exist.
if is_ci || [ -e ../shared/lab/lab ]; then LAB=${LAB-../shared/lab/lab}; fi
if is_ci || [ -e ../shared/channels ]; then CONCORD_TEST_CHANNELS=${CONCORD_TEST_CHANNELS-$PWD/../shared/channels}; fi
LAB=${LAB-}
export CONCORD_TEST_CHANNELS=${CONCORD_TEST_CHANNELS-}
if [ -n "$LAB" ] && [ ! -x "$LAB" ]; then
  fail "$LAB is not executable. Set LAB to the program that provides Kubernetes, or LAB= to skip its tests"
fi
[ -z "$LAB" ] || PATH="${LAB_CACHE:-$HOME/.cache/concord-lab}/bin:$PATH"
export PATH="$PWD/node_modules/.bin:$PATH"
if is_ci; then export CONCORD_TEST_KAFKA=required; fi

# Prints the prerequisites without which a step cannot run.
required_by() {
  case $1 in
    kubernetes | e2e) echo cluster ;;
    alerts) echo promtool ;;
    last-release | upgrade | cost) echo history ;;
    contract) echo Python ;;
    browser | console) echo Chromium ;;
    compat) echo history etcd Go Python Chromium Caddy ;;
  esac
}

# Prints the prerequisites without which a step skips some of its tests.
optional_for() {
  case $1 in
    test) echo samples Helm kubectl promtool Kafka Python strace namespaces ;;
    deep) echo samples Go Kafka Python strace namespaces ;;
  esac
}

# Prints how to get a prerequisite if it is missing, and nothing otherwise.
advice_for() {
  case $1 in
    cluster)
      [ -n "$LAB${CONCORD_IMAGE-}" ] ||
        echo "Set LAB, or set CONCORD_IMAGE for a disposable cluster such as kind: see test/e2e/README.md"
      ;;
    samples) [ -n "$CONCORD_TEST_CHANNELS" ] || echo "Set CONCORD_TEST_CHANNELS: see docs/hub/testing.md#channels" ;;
    history) has_history || echo "Fetch the whole history: git fetch --unshallow" ;;
    Helm) have helm || echo "Install Helm 4" ;;
    kubectl) have kubectl || echo "Install kubectl" ;;
    promtool) have promtool || echo "Install promtool, which comes with Prometheus" ;;
    etcd) have etcd etcdctl etcdutl || echo "Install etcd 3.7, with etcdctl and etcdutl" ;;
    Caddy) have caddy docker-compose systemd-analyze || echo "Install Caddy, docker-compose and systemd" ;;
    Go) have go || echo "Install Go" ;;
    Kafka) ask test/support/kafka.ts hasKafka || echo "Install Java 25 and Maven, then run: .ci/run install" ;;
    Python) ask test/support/python.ts hasPython || echo "Install Python 3.15 or newer, with its module venv" ;;
    Chromium) ask test/console/support/browser.ts browserPath || echo "Install Chromium, or set CONCORD_TEST_BROWSER" ;;
    strace) strace -e trace=none true 2>/dev/null || echo "Install strace on Linux, and allow it to trace processes" ;;
    namespaces)
      ask test/integration/discovery/networks.ts canIsolate ||
        echo "Install iproute2 and nftables on Linux, and allow user namespaces"
      ;;
  esac
}

has_history() { [ "$(git rev-parse --is-shallow-repository)" = false ]; }

# Calls the function with which the tests themselves look for a prerequisite, so that both always agree.
ask() { CONCORD_TEST_KAFKA='' node -e "import('./$1').then(({ $2 }) => process.exit($2() ? 0 : 1))"; }

# Runs a command that installs a prerequisite. Outside CI, a failure only skips the tests that need it.
try() { "$@" || ! is_ci; }

apt_install() {
  [ "$EUID" = 0 ] && have apt-get || return 0
  apt-get update -qq && apt-get install -y -qq --no-install-recommends "$@" >/dev/null
}

step_install() {
  have chromium-headless-shell || try apt_install chromium-headless-shell fonts-dejavu-core
  have strace nft ip || try apt_install strace nftables iproute2
  # A shallow clone lacks the commits that the upgrades and the cost benchmark build.
  has_history || try git fetch --quiet --unshallow
  # The install also builds.
  npm ci --no-audit --no-fund --prefer-offline
  hash -r
  if is_ci || have java mvn; then try node test/support/kafka.ts; fi
  [ -z "$LAB" ] || "$LAB" build --with prometheus
}

step_format() { nice -n 19 npm run format:check; }
step_types() { nice -n 19 npm run types; }
step_lint() { nice -n 19 npm run lint; }
step_alerts() { nice -n 19 promtool test rules test/repository/{rules,server-rules,hub-rules}.test.yaml; }
step_last-release() { nice -n 19 node test/compat/released/build.ts; }
step_kubernetes() {
  start_cluster
  npm run e2e -- test/e2e/checkout.test.ts
}
step_test() { npm test -- --mode=all; }
step_upgrade() { npm run compat -- test/compat/rolling-upgrade.test.ts; }
step_contract() { npm run contract; }
step_browser() { npm run test:console -- --tagsFilter=main; }

# The paths and options that .ci/long passes on to vitest.
SELECTION=()
step_deep() { npm run test:deep -- "${SELECTION[@]}"; }
step_console() { npm run test:console -- "${SELECTION[@]}"; }
step_compat() { npm run compat -- "${SELECTION[@]}"; }
step_coverage() { npm run test:coverage; }
step_cost() { npm run bench -- cost; }

step_e2e() {
  start_cluster
  if [ -n "$LAB" ]; then
    local store previous
    store=$("$LAB" add s3)
    field() { sed -n "s/^$1 *//p" <<<"$store" | cut -d" " -f1; }
    CONCORD_E2E_S3="$(field endpoint) $(field "access key") $(field "secret key") $(field bucket)"
    previous=$(node test/compat/released/build.ts)
    "$LAB" image concord:previous "$previous"
    "$LAB" image concord:next .
    export CONCORD_E2E_S3 CONCORD_E2E_PREVIOUS=concord:previous CONCORD_E2E_NEXT=concord:next
  fi
  npm run e2e -- --level full "${SELECTION[@]}"
}

# Starts three nodes of the lab with this checkout's image. A start can fail when a cold disk is too slow, or when the
# container runtimes of two nodes race for one socket.
start_cluster() {
  [ -n "$LAB" ] || return 0
  "$LAB" image concord:ci .
  touch "$CONCORD_TEST_REPORTS/cluster"
  for _ in 1 2 3; do if "$LAB" up --nodes 3; then break; else "$LAB" down; fi; done
  "$LAB" load concord:ci
  eval "$("$LAB" env)"
  CONCORD_E2E_FAULTS=$(realpath "$LAB")
  export CONCORD_E2E_FAULTS CONCORD_E2E_SIZED_CLASS=lab-sized CONCORD_IMAGE=concord:ci
}

stop_cluster() {
  [ -e "$CONCORD_TEST_REPORTS/cluster" ] || return 0
  rm "$CONCORD_TEST_REPORTS/cluster"
  "$LAB" down >/dev/null 2>&1 || true
}

record() { printf '%s\t%s\t%s\n' "$@" >>"$CONCORD_TEST_REPORTS/steps.tsv"; }

# Succeeds if a prerequisite is missing, and then notes for the summary that $2 did not run.
lacks() {
  local advice
  advice=$(advice_for "$1")
  [ -n "$advice" ] && printf '%s\t%s\n' "$2" "$advice" >>"$CONCORD_TEST_REPORTS/not-run.tsv"
}

# Succeeds if a step must be skipped. In CI, that only applies to the steps of a lab that was turned off.
must_skip() {
  if is_ci && { [ -n "$LAB" ] || ! contains "$1" "${USE_LAB[@]}"; }; then return 1; fi
  local each status=1
  for each in $(required_by "$1"); do if lacks "$each" "step $1"; then status=0; fi; done
  return $status
}

# Runs a step and records its outcome. The first failure ends the run.
run() {
  if must_skip "$1"; then record skipped 0 "$1" && return; fi
  local each started=$SECONDS
  for each in $(optional_for "$1"); do lacks "$each" "tests that need $each" || true; done
  printf '\n=== %s (%s s)\n' "$1" "$SECONDS"
  # Bash would ignore `set -e` within the step if its status were tested directly.
  set +e
  (set -e && "step_$1")
  local status=$?
  set -e
  if [ "$status" = 0 ]; then record passed $((SECONDS - started)) "$1"; else
    record failed $((SECONDS - started)) "$1"
    exit 1
  fi
}

finish() {
  # A step that runs beside a failed one must end first, or its output would bury the summary.
  wait
  stop_cluster
  printf '\n=== summary (%s s)\n' "$SECONDS"
  # If the install has failed, there may be no Node.js that runs TypeScript.
  node tools/test/totals.ts "$CONCORD_TEST_REPORTS" 2>/dev/null || echo "0 passed, 1 failed, 0 skipped"
  rm -rf "$CONCORD_TEST_REPORTS"
}

background=
# Waits for the steps in the background, and ends the run if one has failed.
wait_for_background() {
  for pid in $background; do wait "$pid"; done
  background=
}

# Runs the named steps in their order.
run_steps() {
  if [ -n "$CONCORD_TEST_CHANNELS" ] && { contains test "$@" || contains deep "$@"; }; then
    [ -d "$CONCORD_TEST_CHANNELS" ] ||
      fail "$CONCORD_TEST_CHANNELS is not a folder. Correct CONCORD_TEST_CHANNELS, or set it empty to skip its tests"
  fi
  CONCORD_TEST_REPORTS=$(mktemp -d)
  export CONCORD_TEST_REPORTS
  trap finish EXIT
  local name
  for name in "$@"; do
    if contains "$name" "${IN_BACKGROUND[@]}"; then
      run "$name" &
      background+=" $!"
    else
      # The other steps need both cores.
      contains "$name" "${WAITING[@]}" || wait_for_background
      run "$name"
      stop_cluster
    fi
  done
  wait_for_background
}
