# shellcheck shell=bash
# Settings and helpers shared by .ci/run and .ci/soak. Sourcing this file changes to the root of
# the repository.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# The modules besides the one that users import.
other_modules='benchmarks benchmarks/clients examples/connect examples/databases examples/kubernetes examples/observe examples/providers'

# Each script decides which of its steps include the slow tests.
unset SLOW REALTIME

# Both scripts test larger samples than a plain go test does.
export THOROUGH=1

# Go's default of ten minutes per package can expire on a busy machine.
GOFLAGS="$(go env GOFLAGS) -timeout=30m"
export GOFLAGS

# step TITLE prints a heading with the time since the script started.
step() { printf '\n=== %s (%ss)\n' "$1" "$SECONDS"; }

# dirs_of FILE... prints the directories that contain the files.
dirs_of() { dirname "$@" | sort -u; }

# tests_in FILE... prints a -run pattern that matches the tests in the files.
tests_in() { echo "^($(sed -nE 's/^func (Test[A-Za-z0-9_]*)\(.*/\1/p' "$@" | paste -sd '|' -))\$"; }

# apt_install PACKAGE... installs Debian packages.
apt_install() {
	echo "installing $*"
	apt-get update -qq >/dev/null && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq "$@" >/dev/null
}

# in_background FUNCTION starts a function at the lowest priority, so that it uses the processor
# time that tests leave idle. Its output is held until wait_for_background, and it is stopped if
# the script exits earlier. Only one such job can run at a time.
in_background() {
	background_log=$(mktemp)
	set -m # puts the job in its own process group, so that its children can be stopped too
	(
		renice -n 19 -p "$BASHPID" >/dev/null
		"$1"
	) </dev/null >"$background_log" 2>&1 &
	background_pid=$!
	set +m
	trap 'kill -- "-$background_pid" 2>/dev/null || true; rm -f "$background_log"' EXIT
}

# wait_for_background waits for the background job, prints its output and returns its status.
wait_for_background() {
	local status=0
	wait "$background_pid" || status=$?
	trap - EXIT
	cat "$background_log"
	rm -f "$background_log"
	return "$status"
}

# race_test ARG... runs go test with the race detector. The detector itself has crashed when two
# timers in a synctest bubble fired at once (golang/go#78156), and no fix is confirmed. After such a
# crash, the packages that have not passed are run once more.
race_test() {
	local log status=0
	log=$(mktemp)
	go test -race "$@" 2>&1 | tee "$log" || status=$?
	if ((status != 0)) && grep -qE '^SIGSEGV: |^ThreadSanitizer: CHECK failed' "$log" && ! grep -qE '^\s*--- FAIL' "$log"; then
		echo "the race detector crashed; running the remaining packages again"
		status=0
		go test -race "$@" || status=$?
	fi
	rm -f "$log"
	return "$status"
}

# These internal packages start no goroutines, and their tests are slow under the race detector.
sequential='balancer|cluster/(aggregator|member|override|switchover|wire)|limiter|testutil/(lint|replay)'

# concurrent_packages prints the library's other packages, without the simulator, the comparison
# with a simple client, the golden test, and the real-time fleets, which .ci/soak runs one at a time.
concurrent_packages() { go list ./... | grep -vE "/examples/|/(golden|readmeexample)\$|/murmuration/internal/((sim|testutil/comparison|$sequential)(/|\$)|quota(/client)?\$)"; }

# race_test_library [FLAG...] runs the race detector on all tests of the concurrent packages, and on
# those tests of the sequential packages that start goroutines.
race_test_library() {
	local files
	race_test "$@" $(concurrent_packages)
	files=$(grep -rlE '^\s*go |\.Go\(|AfterFunc\(' --include='*_test.go' ./internal | grep -E "^\./internal/(($sequential)/|quota/(client/)?[^/]*\$)")
	race_test "$@" -run "$(tests_in $files)" $(dirs_of $files)
}
