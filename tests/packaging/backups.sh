# shellcheck shell=sh
# The script behind the timer for backups, with a real agent, for run.sh. tests/surroundings runs it under systemd.

test_backups() {
    PATH=$(dirname "${BRUIT:-${top:?}/build/release/bruit}"):$PATH
    isolated use_backups
    echo "the number of backups is bounded, and no failure removes one"
}

rotate() { BRUIT_BACKUP_WAIT=10ms "$top/packaging/systemd/rotate-backups" 'my backups' "$1" >rotate.log 2>&1; }

# expect_refusal COUNT WORDS
expect_refusal() {
    before=$(cksum 'my backups'/*)
    if rotate "$1" || ! grep -q "$2" rotate.log; then fail "no failure with the words: $2"; fi
    [ "$(cksum 'my backups'/*)" = "$before" ] || fail "a failure has changed the backups: $2"
}

use_backups() {
    mkdir 'my backups'
    mount -t tmpfs -o size=64k tmpfs 'my backups'
    bruit agent -in-memory -bind=127.0.0.1 >agent.log &
    await bruit kv put color red
    # The dates are those of a clock that was ahead.
    for name in 29990101T000000Z 29990102T000000Z 29990103T000000Z 1-mine; do
        touch "my backups/bruit-$name.backup"
    done
    rotate 2 || fail "no backup"
    (cd 'my backups' && echo *) >left.log
    grep -qx 'bruit-1-mine.backup bruit-20[0-9T]*Z.backup bruit-29990103T000000Z.backup latest.backup' left.log ||
        fail "other files should be left"
    expect_refusal 0 BRUIT_BACKUP_KEEP
    expect_refusal 7d BRUIT_BACKUP_KEEP
    bruit kv delete color >/dev/null
    expect_refusal 1 'has no keys'
    bruit restore 'my backups'/bruit-20*.backup >/dev/null
    [ "$(bruit kv get color)" = red ] || fail "the backup lacks the key"
    cat /dev/zero >'my backups/filler' 2>/dev/null || true
    expect_refusal 1 'No space left'
    kill -INT $!
    wait
    expect_refusal 1 'onnection refused'
}
