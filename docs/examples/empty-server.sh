#!/usr/bin/env bash
# Moves the tenants in a list from one bucket to another, in batches. See docs/moves.md.
# After an interruption or a failure, run it again with the same arguments.
set -u

usage() {
  cat >&2 <<'END'
usage: empty-server.sh [-b SIZE] [-w SECONDS] [-k KEY] [-u] FROM TO TENANTS COPY REMAP [FLAG...]
  FROM, TO  the ids of the old and the new bucket
  TENANTS   a file with one name per line: databases, or logins if the key is user
  COPY      your program, run as COPY FROM TO NAME for all tenants of a batch at once
  REMAP     your program, run as REMAP TO NAME... to change the mapping
  FLAG      flags for sluice console and sluice reload, such as --address
  -b        tenants per batch, from 1 to 100 (default 20)
  -w        how long a batch waits for open transactions (default 3)
  -k        what the names are: database, user or server_name (default: directory.key)
  -u        also move databases that no mapping names and no client uses
END
  exit 2
}

say() { printf '%s\n' "$*" >&2; }

size=20 seconds=3 key='' move_unknown=false
while getopts b:w:k:u option; do
  case $option in
    b) size=$OPTARG ;;
    w) seconds=$OPTARG ;;
    k) key=$OPTARG ;;
    u) move_unknown=true ;;
    *) usage ;;
  esac
done
shift $((OPTIND - 1))
[[ $# -ge 5 && $size =~ ^([1-9][0-9]?|100)$ && $seconds =~ ^[0-9]+$ && ${1,,} != "${2,,}" && -f $3 ]] || usage
from=$1 to=$2 tenants=$3 copy=$4 remap=$5 flags=("${@:6}")
for program in sluice flock "$copy" "$remap"; do
  command -v "$program" >/dev/null || { say "cannot find the program $program"; exit 2; }
done
if IFS= read -r -d '' _ <"$tenants"; then # it has a zero byte
  say "$tenants is UTF-16 or not a text file; save it as UTF-8"
  exit 2
fi

console() { sluice console "${flags[@]}" "$@" </dev/null; }

# list quotes names for the console, and separates them with commas.
list() {
  local name text=
  for name; do text+=", [${name//]/]]}]"; done
  printf '%s' "${text#, }"
}

# Check both buckets, and the connection, before anything is paused.
console "SHOW STATS $(list "$from"); SHOW STATS $(list "$to")" >/dev/null || exit 2

# Pausing any other kind of name would leave the tenants running while they are copied.
[[ -n $key ]] || key=$(console --format csv --columns key "SHOW ROUTE [any]" | tail -n 1)
case $key in
  database | user | server_name) kind=${key^^} ;;
  *) say "cannot pause tenants by the key '$key'; use -k database, -k user or -k server_name"; exit 2 ;;
esac

# The progress file has the lines "unknown NAME", "copying NAME", "copied SINCE NAME" and "moved NAME".
# SINCE identifies the pause. Copy programs inherit the lock, so a second run cannot start while one of
# them still runs.
progress=$tenants.$from-$to.progress
exec 9>>"$progress" || exit 2
flock -n 9 || { say "another run, or one of its copy programs, is using $progress"; exit 2; }
declare -A noted=() seen=() copies=()
while IFS= read -r line; do noted[$line]=1; done <"$progress"
has() { [[ -n ${noted[$1]:-} ]]; }
note() {
  if ! { printf '%s\n' "$1" >&9 && sync "$progress"; }; then stop 1 "cannot write $progress"; fi
  noted[$1]=1
}

# stop ends the copy programs, reports what remains paused, and exits.
stop() {
  local pid
  trap '' INT TERM HUP
  for pid in $(jobs -p); do kill -- "-$pid" 2>/dev/null; done
  wait
  say "Stopped: $2. Run the same command again to continue. Paused now:"
  console --columns kind,name,since "SHOW PAUSES" >&2
  exit "$1"
}
trap 'stop 130 interrupted' INT TERM HUP

# pause_batch sorts tenants into to_copy, to_resume and blocked. It resumes at once those that cannot
# move now, and adds them to skipped.
pause_batch() {
  local name row ok paused source since result rows=() slow=() i=0
  # Rows come in the order of the names. A name is repeated because a list needs at least two.
  mapfile -t rows < <(console --format csv --columns ok,paused,since,source,result "PAUSE $kind $(list "$@" "$1") $seconds" | tail -n +2)
  [[ ${#rows[@]} -eq $# ]] || stop 1 "PAUSE did not return one row for each tenant"
  for name; do
    row=${rows[i++]}
    IFS=, read -r ok paused since source result <<<"$row"
    pause_of[$name]=$since
    [[ $result != *warning:* ]] || note "unknown $name" # only the first PAUSE of a name warns
    if [[ $paused != true ]]; then
      say "$name was not paused: $result"
      skipped+=("$name")
    elif [[ $key == database ]] && has "unknown $name" && ! has "copying $name" && ! $move_unknown; then
      say "no mapping names the database $name and no client used it; correct the name or -k, or add -u"
      skipped+=("$name")
      console "RESUME $kind $(list "$name")" >/dev/null || blocked+=("$name")
    elif [[ $ok == true && ${source,,} == "${to,,}" ]] || { [[ $ok == true ]] && has "copied $since $name"; }; then
      to_resume+=("$name") # a second copy could overwrite newer data
    elif [[ $ok == true && ${source,,} == "${from,,}" ]]; then
      to_copy+=("$name")
    elif has "copying $name" || [[ -z $source ]]; then
      blocked+=("$name") # the old database may be read-only already, or nodes disagree about it
    elif [[ ${source,,} == "${from,,}" ]]; then
      slow+=("$name") skipped+=("$name")
    else
      say "$name is on bucket $source, not on $from"
      skipped+=("$name")
      console "RESUME $kind $(list "$name") TO $(list "$source")" >/dev/null || blocked+=("$name")
    fi
  done
  if [[ ${#slow[@]} -gt 0 ]]; then
    console "RESUME $kind $(list "${slow[@]}") TO $(list "$from")" >/dev/null || blocked+=("${slow[@]}")
  fi
}

# copy_batch moves each tenant of to_copy to to_resume, or to blocked if its copy fails.
copy_batch() {
  local name
  for name in "${to_copy[@]}"; do
    note "copying $name"
    set -m # a process group of its own lets stop end the program's children too
    "$copy" "$from" "$to" "$name" </dev/null &
    copies[$name]=$!
    set +m
  done
  for name in "${to_copy[@]}"; do
    if wait "${copies[$name]}"; then
      note "copied ${pause_of[$name]} $name"
      to_resume+=("$name")
    else
      say "the copy of $name failed"
      blocked+=("$name")
    fi
  done
}

resume_batch() {
  local name attempt
  "$remap" "$to" "${to_resume[@]}" </dev/null || stop 1 "$remap failed"
  for attempt in 1 2 3; do
    sluice reload --fleet "${flags[@]}" </dev/null >/dev/null # if this fails, RESUME still checks every node
    console "RESUME $kind $(list "${to_resume[@]}") TO $(list "$to")" >/dev/null && break
    [[ $attempt -lt 3 ]] || stop 1 "RESUME failed"
  done
  for name in "${to_resume[@]}"; do note "moved $name"; done
}

# Tenants that an earlier run has left paused come first.
waiting=() others=()
mapfile -t lines < <(tr '\r' '\n' <"$tenants")
paused_now=$'\n'$(console --format csv --columns name "SHOW PAUSES")$'\n'
for name in "${lines[@]}"; do
  name=${name#$'\xef\xbb\xbf'}
  name=${name%"${name##*[![:space:]]}"}
  name=${name#"${name%%[![:space:]]*}"}
  if [[ $name == \"*\" ]]; then # as a spreadsheet saves it
    name=${name:1:-1}
    name=${name//\"\"/\"}
  fi
  if [[ -z $name || -n ${seen[${name,,}]:-} ]]; then continue; fi
  seen[${name,,}]=1
  if has "moved $name"; then continue; fi
  if has "copying $name" || [[ $paused_now == *$'\n'"$name"$'\n'* ]]; then waiting+=("$name"); else others+=("$name"); fi
done
[[ ${#seen[@]} -gt 0 ]] || { say "$tenants has no names"; exit 2; }
todo=("${waiting[@]}" "${others[@]}") skipped=() moved=0

declare -A pause_of=()
for ((first = 0; first < ${#todo[@]}; first += size)); do
  to_copy=() to_resume=() blocked=()
  pause_batch "${todo[@]:first:size}"
  copy_batch
  [[ ${#to_resume[@]} -eq 0 ]] || resume_batch
  moved=$((moved + ${#to_resume[@]}))
  echo "moved $moved of ${#todo[@]}"
  [[ ${#blocked[@]} -eq 0 ]] || stop 1 "could neither move nor resume $(list "${blocked[@]}")"
done
[[ ${#skipped[@]} -eq 0 ]] || stop 1 "did not move $(list "${skipped[@]}")"
rm -- "$progress"
