# Paths, order and control, where jaq lacks a function of jq 1.8 or defines it otherwise.
# Names that begin with `_` are in the Rust files beside this one, or keep one of jaq's functions that is defined again.

def setpath(steps; new): _setpath(new; steps);
def pick(target): . as $whole | reduce path(target) as $steps (null; _setpath($whole | getpath($steps); $steps));
def paths(test): path(.. | select(test)) | select(. != []);
def leaf_paths: paths(scalars);
def walk(change): def visit: if isarray then [.[] | visit] elif isobject then .[] |= visit end | change; visit;

def tostream:
  def at($steps):
    if (isarray or isobject) and length > 0
    then (keys_unsorted[] as $name | .[$name] | at($steps + [$name])), [$steps + [keys_unsorted[-1]]]
    else [$steps, .] end;
  at([]);
def fromstream(events):
  foreach events as $event ({};
    if .is_whole then {} end
    | if $event | length == 2
      then setpath(["value"] + $event[0]; $event[1]) | .is_whole = ($event[0] | length == 0)
      else .is_whole = ($event[0] | length == 1) end;
    select(.is_whole).value);
def truncate_stream(events): . as $depth | null | events | select(.[0] | length > $depth) | .[0] |= .[$depth:];

def sort: _sort(.);
def sort_by(key): _sort(map([key]));
def group_by(key): _group(map([key]));
def unique: [_group(.)[][0]];
def unique_by(key): [group_by(key)[][0]];
def min: _min(.);
def max: _max(.);
def min_by(key): _min(map([key]));
def max_by(key): _max(map([key]));

def _limit($count; items): limit($count; items);
def _skip($count; items): skip($count; items);
def _range($from; $to; $by): range($from; $to; $by);
def _count: if . < 0 then error("a count must not be negative") end;
def limit($count; items): _limit($count | _count; items);
def skip($count; items): _skip($count | _count | if isnumber then floor end; items);
def nth($index; items): first(skip($index; items));
def range($from; $to; $by): if $by != 0 then _range($from; $to; $by) else empty end;
def range($from; $to):
  if ($from | isnumber) and ($to | isnumber) then _range($from; $to; 1) else error("the bounds of a range must be numbers") end;
def range($to): range(0; $to);
