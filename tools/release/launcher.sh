#!/bin/sh
# Starts Concord with the archive's Node.js. tools/release/archive.ts fills in the platform and the files.
# The names of the variables have a prefix, because an assignment would change an exported variable of the same name.

# Concord reads `_` to tell a typed command from a script, and Bash removes it on `exec`.
_concord_typed=${_-}

fail() {
  printf '%s\n' "$1" >&2
  exit 69
}

_concord_system=$(command -p uname -sm)
[ "$_concord_system" = "@UNAME@" ] ||
  fail "This Concord archive is for @UNAME@, but this system is $_concord_system: install the archive for this system."
[ -z "@LOADER@" ] || [ -e "@LOADER@" ] ||
  fail "This Concord archive needs glibc, but this system has no @LOADER@: use the image or a checkout."

# With the real path, a running server keeps its own files when a link is switched to another version.
_concord_root=$(command -p readlink -f -- "$0")
_concord_root=${_concord_root%/*/*}

# A server loads most files on demand, so it might otherwise miss one only after weeks.
for _concord_file in \
  @FILES@; do
  [ -r "$_concord_root/$_concord_file" ] ||
    fail "Concord's file $_concord_root/$_concord_file is missing or unreadable: unpack the whole archive again."
done

# macOS refuses to load a quarantined library that is not notarized, and a server loads its libraries on demand.
if [ "${_concord_system%% *}" = Darwin ] && xattr -p com.apple.quarantine "$_concord_root/bin/concord" >/dev/null 2>&1; then
  printf '%s\n' "macOS has quarantined this archive, and may refuse to load its libraries. To allow them, run: xattr -dr com.apple.quarantine '$_concord_root'" >&2
fi

# Node.js would load code from this folder before Concord can check who may write to it.
if [ -n "${NODE_COMPILE_CACHE-}" ]; then
  export _CONCORD_COMPILE_CACHE="$NODE_COMPILE_CACHE"
  unset NODE_COMPILE_CACHE
fi
export MALLOC_ARENA_MAX="${MALLOC_ARENA_MAX-2}"
_=$_concord_typed exec "$_concord_root/runtime/node" "$_concord_root/node/cli/concord.js" "$@"
