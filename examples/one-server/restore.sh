#!/bin/sh
# Replaces the data of the stopped hub with a backup. The old data stays in a folder replaced-*.
set -eu
backup=$(realpath -e "${1:?Pass the folder of a backup}")
cd /var/lib/concord-hub

# The old history has the erasures since the backup. A new server has another history, or none.
current=
if cmp -s data/history/_history-id "$backup/history/_history-id"; then current=--current-history=data/history; fi
concord hub restore "$backup" --data-dir=restored --encryption-key-file=/etc/concord-hub/encryption.key $current
rm restored/encryption.key

[ ! -e data ] || mv -T data "$(mktemp -d replaced-XXXXXX)"
mv -T restored data
