# jq 1.8's functions for collections, text and dates, where jaq lacks one or defines it otherwise.
# Names that begin with `_` are in the Rust files beside this one, or keep one of jaq's functions that is defined again.

def have_decnum: true;
def have_literal_numbers: true;
def isfinite: isnumber and (isinfinite | not);
def finites: select(isfinite);
def normals: select(isnormal);
def fma(factor; other; term): term as $term | other as $other | _fma(factor; $other; $term);

def IN(choices): . as $value | isempty(choices | select(. == $value)) | not;
def IN(given; choices): isempty(select(given == choices)) | not;
def INDEX(rows; name): [rows | {(name | tostring): .}] | add // {};
def INDEX(name): INDEX(.[]; name);
def JOIN($index; rows; name): rows | [., $index[name]];
def JOIN($index; rows; name; combine): JOIN($index; rows; name) | combine;
def JOIN($index; name): [JOIN($index; .[]; name)];

def _contains($part): contains($part);
def contains($part):
  if type == ($part | type) and ((isboolean | not) or . == $part) then _contains($part)
  else error("\(type) cannot contain \($part | type)") end;
def inside(whole): . as $part | whole | contains($part);
def _indices($part): indices($part);
def indices($part): if isarray or (isstring and ($part | isstring)) then _indices($part) else .[$part] end;
def index($part): indices($part)[0];
def rindex($part): indices($part)[-1:][0];
def bsearch($wanted):
  def within($from; $to):
    if $from == $to then -1 - $from else
      (($from + $to) / 2 | floor) as $middle
      | if $wanted == .[$middle] then $middle
        elif $wanted < .[$middle] then within($from; $middle)
        else within($middle + 1; $to) end
    end;
  if isarray then within(0; length) else error("bsearch takes an array, not \(type)") end;

def _reverse: reverse;
def reverse: if length == 0 then [] else _reverse end;
def _leaves($depth): .[] | if isarray and $depth != 0 then _leaves($depth - 1) end;
def flatten: [_leaves(-1)];
def flatten($depth): if $depth >= 0 then [_leaves($depth)] else error("flatten takes no negative depth") end;
def transpose: [range([0, (.[] | length)] | max) as $column | map(.[$column])];
def combinations:
  . as $lists
  | def completed: if length < ($lists | length) then $lists[length][] as $next | . + [$next] | completed end;
  [] | completed;
def combinations(count): [range(count) as $_ | .] | combinations;

def toboolean:
  if isboolean then . elif . == "true" or . == "false" then . == "true"
  else error("\(tojson) is neither true nor false") end;
def trimstr($affix): ltrimstr($affix) | rtrimstr($affix);

def scan($pattern; $flags): _scan($pattern; $flags);
def scan($pattern): _scan($pattern; null);
def splits($pattern; $flags): _splits($pattern; $flags);
def splits($pattern): _splits($pattern; null);
def split($pattern; $flags): [_splits($pattern; $flags)];
def sub($pattern; text; $flags): _sub($pattern; $flags; text);
def sub($pattern; text): _sub($pattern; null; text);
def gsub($pattern; text; flags): _sub($pattern; flags + "g"; text);
def gsub($pattern; text): _sub($pattern; "g"; text);

def todateiso8601: strftime("%FT%TZ");
def todate: todateiso8601;

# Not jq's: what becomes of the Protobuf fields that a value's schema lacks. The transform looks for these names.
def keep_unknown: .;
def drop_unknown: walk(if isobject then del(.["@unknown"]) end);
