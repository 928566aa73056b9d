#!/bin/sh
# CTest runs each step of ./check as `step.sh one|many NAME COMMAND`. This keeps its log, and adds to the closing lines.
# A step of many tests counts what its runner says last. The exit code 77 means that a command cannot run here.
logs=build/check file=$(echo "$2" | tr -cs 'A-Za-z0-9_.\n' '-')
log=$logs/$file.log report=$logs/$file.xml
# Without bytecode, each start of Python would compile for half a second. Tools such as objdump must not translate.
export PYTHONPYCACHEPREFIX="$PWD/build/bytecode" LC_ALL=C.UTF-8
unset PYTHONDONTWRITEBYTECODE LANGUAGE

sh -c "$3" sh "$PWD/$report" >"$log" 2>&1 </dev/null
code=$?
[ $code != 77 ] || { echo "Skipped: $2: $(tail -n 1 "$log")" >>$logs/notes; exit 77; }
counts="$((code == 0)) 0"
if [ "$1" = many ]; then
    counts=$(awk '/^[0-9]+ passed, [0-9]+ failed$/ { counts = $1 " " $3 }
        /^[0-9]+% tests passed/ { counts = ($NF - $4) " " ($4 + 0) } END { print counts ? counts : "0 1" }' "$log")
    sed -nE 's/^skip +([0-9.]+ s +)?/Skipped: /p' "$log" >>$logs/notes
    grep -so '\[  SKIPPED \] test.*' "$report" | sed "s|.*] |Skipped: |; s|\$|: see $report|" >>$logs/notes
    sed -n 's/^Passed only the second time: //p' "$log" >>$logs/second-tries
fi
passed=${counts% *} failed=${counts#* }
[ $code = 0 ] || [ "$failed" != 0 ] || failed=1
echo "$passed $failed" >>$logs/counts
[ "$failed" != 0 ] || exit 0
echo "Failed: $2: see $log" | tee -a $logs/notes
grep -aE '^(FAIL|again) |\*\*\*(Failed|Timeout|Exception|Not Run)|\[  (ERROR|FAILED)|ERROR: |runtime error|error:' \
    "$log" | head -n 25
echo "The log ends with:" && tail -n 25 "$log"
exit 1
