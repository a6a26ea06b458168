# shellcheck shell=bash
# Keeps what is built and installed from one run to the next, in ${XDG_CACHE_HOME:-~/.cache}/strandline-ci. It may be deleted
# between runs.
#
# Test binaries and virtual environments contain absolute paths, and cargo compares modification times, so neither can serve
# a fresh clone at another path. The steps therefore run in a copy of the clone at a fixed path, where git rewrites only the
# files that differ. Cargo and each installer notice a changed lock file; another Rust or C compiler empties the cache.

CACHE_GIB_MAX=20

# Changes to the copy if the cache is wanted and usable. Descriptor 9 then holds its lock.
enter_cache() {
  local wanted=0 cache=${XDG_CACHE_HOME:-${HOME:-}/.cache}/strandline-ci
  [ "${CI:-}" != true ] || wanted=1
  [ "${STRAND_CI_CACHE:-$wanted}" = 1 ] || return 0
  if ! { [ -e .git ] && mkdir -p "$cache" && exec 9>"$cache/lock" && flock --nonblock 9; }; then
    echo "ci: running without $cache: it is in use or not writable, or this is no git clone"
    return
  fi
  local copy=$cache/checkout toolchains
  toolchains=$({ rustc -vV; cc --version; } 2>/dev/null || true)
  # A copy of a shallow clone would stay shallow.
  toolchains+=" $(git rev-parse --is-shallow-repository || true)"
  if [ "$toolchains" != "$(cat "$cache/toolchains" 2>/dev/null)" ] ||
    [ "$(du -sk "$cache" | cut -f 1)" -gt $((CACHE_GIB_MAX << 20)) ]; then
    rm -rf "$copy"
    echo "$toolchains" >"$cache/toolchains"
  fi
  # A run that was killed may have left the copy's repository locked.
  if ! update_copy "$copy" && ! { rm -rf "$copy" && update_copy "$copy"; }; then
    echo "ci: running without $cache: the clone cannot be copied there"
    return
  fi
  # Some tests look for released binaries and tools beside the clone.
  ln -sfn "$(dirname "$PWD")/shared" "$cache/shared"
  cd "$copy" || exit
  echo "ci: running in $copy"
}

# update_copy DIRECTORY: gives it this clone's HEAD and files, uncommitted ones included. Of the rest, only builds stay.
update_copy() {
  local copy=(git -C "$1") index=$1/.git/clone-index tree
  local snapshot=(env "GIT_INDEX_FILE=$index" git "--git-dir=$1/.git" "--work-tree=$PWD")
  git init --quiet "$1" &&
    "${copy[@]}" fetch --quiet --no-tags --no-auto-gc --update-shallow "$PWD" HEAD &&
    "${copy[@]}" update-ref --no-deref HEAD FETCH_HEAD &&
    rm -f "$index" && "${snapshot[@]}" read-tree HEAD && "${snapshot[@]}" add --all && tree=$("${snapshot[@]}" write-tree) &&
    "${copy[@]}" read-tree --reset -u "$tree" &&
    "${copy[@]}" clean --quiet -ffdx --exclude target --exclude .venv --exclude node_modules
}
