# shellcheck shell=bash
# Sourced by the scripts that install and run a suite.

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# For skips.py.
export PYTHONPATH=$root/tests/scripts

# list_skip WHAT WHY: reports a check that does not run, also in the file that STRAND_TEST_SKIPPED names.
list_skip() {
  echo "SKIPPED $1: $2" >&2
  echo "$1: $2" >>"${STRAND_TEST_SKIPPED:-/dev/null}"
}

# skip WHAT WHY: the same for lack of root, namespaces or a tool. With STRAND_TEST_NO_SKIPS=1 it ends the script with a failure.
skip() {
  if [ "${STRAND_TEST_NO_SKIPS:-}" = 1 ]; then
    echo "STRAND_TEST_NO_SKIPS=1, but $1 would be skipped: $2" >&2
    exit 1
  fi
  list_skip "$@"
}

# quietly COMMAND...: runs it in a subshell, and prints the end of its output only if it fails.
quietly() {
  local output
  output=$("$@" 2>&1) && return
  tail -n 20 <<<"$output" >&2
  return 1
}

# install_packages PACKAGE...: needs root and Debian's apt. The package index is updated only if it is missing or outdated.
install_packages() {
  local apt=(env DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=120 -y --no-install-recommends)
  [ "$(id -u)" = 0 ] && type -P apt-get >/dev/null || return
  "${apt[@]}" install "$@" || { "${apt[@]}" update && "${apt[@]}" install "$@"; }
}

# ensure COMMAND PACKAGE...: installs packages if a command is missing.
ensure() {
  type -P "$1" >/dev/null || install_packages "${@:2}"
}

# ensure_tool COMMAND PACKAGE=VERSION [GO_PACKAGE]: puts that version of a program on the PATH, from conda-forge or else through Go.
ensure_tool() {
  local prefix=$root/target/tools/${2/=/-}
  [ -x "$prefix/bin/$1" ] ||
    quietly micromamba create --yes --prefix "$prefix" --override-channels --channel conda-forge "$2" ||
    { [ $# = 3 ] && GOBIN=$prefix/bin GOTOOLCHAIN=local quietly go install "$3@v${2#*=}"; } || return
  PATH=$prefix/bin:$PATH
}

ensure_helm() {
  ensure_tool helm kubernetes-helm=4.2.0 helm.sh/helm/v4/cmd/helm
}

# unpack_packages DIRECTORY PACKAGE...: the files of Debian's packages, without the servers that installing them would start.
unpack_packages() (
  [ ! -e "$1/unpacked" ] || exit 0
  local fetch=(apt-get -qq -o APT::Sandbox::User=root download "${@:2}") package
  mkdir -p "$1" && cd "$1" || exit
  # A fresh machine has no package index yet.
  "${fetch[@]}" || { apt-get -qq update && "${fetch[@]}"; } || exit
  for package in *.deb; do
    dpkg-deb --extract "$package" . && rm "$package" || exit
  done
  touch unpacked
)

# example PAGE HEADING: the first block of commands below that heading.
example() {
  sed -n "/^#* $2\$/,/^\`\`\`\$/p" "$root/$1" | sed '1,/^```sh/d; $d' | grep .
}

# wait_until COMMAND...
wait_until() {
  local deadline=$((SECONDS + 60))
  until "$@" >/dev/null 2>&1; do
    if [ $SECONDS -ge $deadline ]; then
      echo "waited in vain for: $*" >&2
      return 1
    fi
    sleep 0.1
  done
}

# alone COMMAND...: in a network of its own, if that can be: brokers restart on ports that another suite must not take.
alone() {
  if unshare --net ip link set lo up 2>/dev/null; then
    unshare --net sh -c 'ip link set lo up && exec "$@"' - "$@"
  else
    "$@"
  fi
}

# ensure_venv: makes ./.venv hold ./requirements.txt. A virtual environment works only at its own path, with its own Python.
ensure_venv() {
  local wanted
  wanted=$(pwd -P && python3 -VV && cat requirements.txt) || return
  [ "$wanted" != "$(cat .venv/installed.txt 2>/dev/null)" ] || return 0
  python3 -m venv --clear .venv &&
    .venv/bin/pip install --quiet --disable-pip-version-check --no-compile --requirement requirements.txt &&
    echo "$wanted" >.venv/installed.txt
}

# Installs what ./package-lock.json names.
ensure_node_modules() {
  ensure npm nodejs npm || return
  cmp -s <(node --version && cat package-lock.json) node_modules/installed && return
  npm ci --no-audit --no-fund && { node --version && cat package-lock.json; } >node_modules/installed
}

# Maven's runs are short: the optimizing compiler would only cost CPU time.
maven() {
  MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}" mvn --quiet --batch-mode "$@"
}

# Compiles ./*.java into target/classes, and copies the dependencies of ./pom.xml into target/lib.
ensure_java_program() {
  ensure javac default-jdk-headless && ensure mvn maven || return
  cmp -s <(javac --version && cat pom.xml ./*.java) target/installed && return
  rm -rf target
  maven compile dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory=target/lib &&
    { javac --version && cat pom.xml ./*.java; } >target/installed
}

# Builds the broker, unless STRAND names one.
ensure_strand() {
  [ -z "${STRAND:-}" ] || return 0
  cargo build --quiet --manifest-path "$root/Cargo.toml" --package strandline
  export STRAND=$root/target/debug/strand
}
