# shellcheck shell=bash
# The steps of .ci/run and .ci/full. Each runs in a shell of its own, in the repository's root, and ends at its first failing
# command. `tier` is `run` or `full`. A new step needs a function here, a line in `budgets`, and a place in one of the scripts.

source tests/scripts/suite.sh

DENY_VERSION=0.19.0

# The argument that chooses a suite's part, the profile of the tests, and where cargo puts them.
if [ "${tier:-}" = full ]; then
  part=() profile=long built=target/long
else
  part=(--short) profile=test built=target/debug
fi

# The steps that must have passed before a step can run.
needs_of() {
  case $1 in
    static) echo build ;;
    rust | faults | kubernetes) echo build static ;;
    release) echo build static dist ;;
    installed) echo dist ;;
    clients | amqp | console | deployment | manual) echo install build static ;;
  esac
}

# shellcheck disable=SC2154 # runner.sh exports it.
is_chosen() { [[ $chosen = *" $1 "* ]]; }

# A Rust toolchain brings cargo; the rest comes by package name where it is missing.
step_system() {
  local pair missing=()
  for pair in cc:gcc cc:libc6-dev strace:strace ip:iproute2 mkfs.ext4:e2fsprogs unshare:util-linux mount:mount nft:nftables \
    xz:xz-utils jq:jq; do
    type -P "${pair%:*}" >/dev/null || missing+=("${pair#*:}")
  done
  # One of these brings or replaces kustomize.
  [ -n "$(type -P kustomize kubectl micromamba go || true)" ] || missing+=(golang-go)
  python3 -c 'import ensurepip, venv' 2>/dev/null || missing+=(python3 python3-venv)
  [ ${#missing[@]} = 0 ] || quietly install_packages "${missing[@]}" || echo "not installed: ${missing[*]}"
}

step_format() {
  cargo fmt --all --check
}

# The tests have no network, so what they need is installed first.
step_install() {
  forbid_needless_skips
  ! is_chosen clients || tests/clients/run "${part[@]}" --install
  ! is_chosen amqp || tests/amqp/run "${part[@]}" --install
  ! is_chosen console || tests/console/run "${part[@]}" --install
  ! is_chosen manual || tests/manual/run --install
  ! is_chosen deployment || deploy/check/run --install
}

step_script_lints() {
  forbid_needless_skips
  (cd .ci && ensure_venv)
  .ci/.venv/bin/ruff check --no-cache .
  check_types tests/amqp --strict oracle cluster.py servers.py management.py rabbitmqctl test_manual.py
  check_types tests/console --strict .
  check_types tests/manual --strict .
  check_types deploy/check --strict on_kubernetes
  check_types deploy/packages --strict build
  check_types benches/soak --strict --ignore-missing-imports .
  # These programs have few annotations, and their libraries are not installed here.
  check_types tests/clients --check-untyped-defs --disable-error-code var-annotated --ignore-missing-imports \
    --follow-imports silent apache cost.py group_member.py results.py suites/program.py registry suites/karapace
  if quietly ensure shellcheck shellcheck; then
    grep -rnIE '^#(!/.*\b(ba)?sh$| shellcheck shell=)' --exclude-dir={.git,.venv,node_modules,target} . |
      sed -n 's/:1:#.*//p' | xargs shellcheck --external-sources --source-path=SCRIPTDIR
  else
    skip shellcheck "it cannot be installed"
  fi
  if ensure_tool actionlint actionlint=1.7.12 github.com/rhysd/actionlint/cmd/actionlint; then
    actionlint .github/workflows/*.yml
  else
    list_skip actionlint "installing it needs micromamba or a recent Go"
  fi
}

# check_types DIRECTORY ARGUMENT...
check_types() {
  (cd "$1" && MYPYPATH=$root/tests/scripts:$root/tests/amqp "$root/.ci/.venv/bin/mypy" --cache-dir "$root/.ci/.venv/mypy/$1" "${@:2}")
}

step_build() {
  # Only .ci/full builds the fuzz targets, whose lock file must follow the crates' dependencies.
  cargo update --workspace --locked --manifest-path tests/fuzz/Cargo.toml
  cargo test --workspace --profile $profile --locked --no-run
  touch target/tests-built
}

# A static binary, linked from the libraries of the test build. Every test of a whole broker runs it.
step_static() {
  deploy/image/build-static $profile target/static
  # A copy, because a test that builds what it lacks may replace it.
  cp $built/checker target/static/checker
}

# In a directory of its own, so that it does not wait for the lock of the tests' build.
step_clippy() {
  nice -n 19 cargo clippy --workspace --all-targets --features grpc-admin/fuzzing --target-dir target/clippy -- -D warnings
  # `--all-targets` leaves out the suites that have `test = false`.
  nice -n 19 cargo clippy --workspace --test faults --test scale --features grpc-admin/fuzzing --target-dir target/clippy -- -D warnings
  # Every other step has the features of the tests. This is what the README's first command compiles.
  nice -n 19 cargo clippy --package strandline --target-dir target/clippy -- -D warnings
}

step_clients() {
  prepare_tests
  alone tests/clients/run "${part[@]}"
}

# This suite and the console's make their own namespaces.
step_amqp() {
  prepare_tests
  tests/amqp/run "${part[@]}"
}

step_console() {
  prepare_tests
  tests/console/run "${part[@]}"
}

step_deployment() {
  prepare_tests
  deploy/check/run
}

step_manual() {
  prepare_tests
  tests/manual/run
}

# The README's second command. .ci/full adds the tests that are marked as long.
step_rust() {
  # Programs are compared with this version's results. Without it, those tests report that they are skipped.
  ensure_tool jq jq=1.8.2 || true
  prepare_tests
  if [ "$tier" = full ]; then
    lengthen_tests
    alone cargo test --workspace --no-fail-fast --profile $profile -- --include-ignored
  else
    alone cargo test --workspace --no-fail-fast
  fi
  if find $built/deps -name '*.rlib' -newer target/tests-built | grep .; then
    echo "these were compiled again after the step build; CARGO_LOG=cargo::core::compiler::fingerprint=info says why"
    return 1
  fi
}

step_faults() {
  prepare_tests
  lengthen_tests
  alone cargo test --workspace --no-fail-fast --profile $profile --test faults --test scale
}

# In this machine's network: it makes namespaces of its own.
step_kubernetes() {
  prepare_tests
  ! is_chosen dist || STRAND=$root/target/shipped/strand
  deploy/check/on-kubernetes
}

# The files of a release. Their binary is optimised, aborts on a panic and has no test-only code.
step_dist() {
  rm -rf target/distrib
  deploy/packages/build
  install -D target/dist/strand target/shipped/strand
  git rev-parse HEAD >target/shipped/strand.commit
}

step_installed() {
  forbid_needless_skips
  tests/packages/installed target/distrib
}

step_release() {
  prepare_tests
  lengthen_tests
  local shipped=$root/target/shipped/strand
  export STRAND_TEST_BINARY=$shipped STRAND_STATIC_BINARY=$shipped STRAND_SHIPPED_BINARY=$shipped
  export STRAND_TRANSFORM_KILLS=100
  alone cargo test --workspace --no-fail-fast --profile $profile --test brokers --test faults --test scale \
    -- --include-ignored --skip planted
}

step_fuzz() {
  forbid_needless_skips
  tests/fuzz/run
}

step_packages() {
  tests/packages/run
}

step_deny() {
  local tools=$root/target/tools/cargo-deny-$DENY_VERSION
  ensure_tool cargo-deny cargo-deny=$DENY_VERSION ||
    { cargo install --locked --debug --config profile.dev.debug=false --root "$tools" cargo-deny@$DENY_VERSION && PATH+=:$tools/bin; }
  cargo deny --locked check licenses sources bans
}

# A skipped test is as good as none. That is let pass only without root, or in a container that may not mount, make
# namespaces or trace.
forbid_needless_skips() {
  if { [ "$(id -u)" = 0 ] && losetup --find && unshare --mount --net --uts true && strace -o /dev/null true; } &>/dev/null; then
    export STRAND_TEST_NO_SKIPS=1
  fi
}

prepare_tests() {
  forbid_needless_skips
  local static=$root/target/static
  export STRAND=$static/strand STRAND_TEST_BINARY=$static/strand STRAND_STATIC_BINARY=$static/strand
  export STRAND_TEST_CHECKER=$static/checker STRAND_TEST_EXAMPLES=$root/$built/examples
}

# Enough seeds to check the simulation's coverage, and every fault twice.
lengthen_tests() {
  export STRAND_SIM_COVER=1 STRAND_FAULT_CYCLES=2 STRAND_TEST_PARTITIONS=300 STRAND_TEST_FULL_DISKS=all
}
