# What jq 1.7 has and jaq lacks, or defines otherwise. Names that begin with `_` are in the Rust files beside this one.

def del(f): delpaths([path(f)]);
def leaf_paths: paths(scalars);
def tostream:
  def at($path):
    if (isarray or isobject) and length > 0
    then (keys_unsorted[] as $name | .[$name] | at($path + [$name])), [$path + [keys_unsorted[-1]]]
    else [$path, .] end;
  at([]);
def from_entries:
  reduce .[] as $entry ({};
    .[$entry | [.key, .k, .name, .Name, .K, .Key | values][0] | tostring] =
      ($entry | if has("value") then .value elif has("v") then .v else .Value end));
def with_entries(f): to_entries | map(f) | from_entries;
def IN(choices): . as $value | isempty(choices | select(. == $value)) | not;
def IN(given; choices): any(given; IN(choices));
def INDEX(rows; name): [rows | {(name | tostring): .}] | add // {};
def INDEX(name): INDEX(.[]; name);

def _jaq_join($between): join($between);
def join($between): [.[] | if . == null then "" end] | _jaq_join($between);
def _jaq_ltrimstr($start): ltrimstr($start);
def ltrimstr($start): if isstring then _jaq_ltrimstr($start) end;
def _jaq_rtrimstr($suffix): rtrimstr($suffix);
def rtrimstr($suffix): if isstring then _jaq_rtrimstr($suffix) end;

def test($pattern; $flags): _test($pattern; $flags);
def match($pattern; $flags): _matches($pattern; $flags)[];
def capture($pattern; $flags): _pieces($pattern; $flags) | .[range(1; length; 2)];
def split($pattern; $flags): _pieces($pattern; "g" + $flags) | [.[range(0; length; 2)]];
def splits($pattern; $flags): split($pattern; $flags)[];
def scan($pattern; $flags): match($pattern; "g" + $flags) | if .captures == [] then .string else [.captures[].string] end;
def sub($pattern; text; $flags): reduce _pieces($pattern; $flags)[] as $piece (""; . + ($piece | if isstring then . else text end));
def gsub($pattern; text; $flags): sub($pattern; text; "g" + $flags);
def test($pattern): _test($pattern; null);
def match($pattern): match($pattern; null);
def capture($pattern): capture($pattern; null);
def splits($pattern): splits($pattern; null);
def scan($pattern): scan($pattern; null);
def sub($pattern; text): sub($pattern; text; null);
def gsub($pattern; text): sub($pattern; text; "g");

def todateiso8601: strftime("%FT%TZ");
def todate: todateiso8601;

def _replace($pairs): reduce $pairs[] as [$old, $new] (.; . / $old | _jaq_join($new));
def _cells(text): map(if isstring then text elif isarray or isobject then error("\(type) is not valid in a row") end);
def @text: tostring;
def @csv: _cells("\"" + _replace([["\"", "\"\""]]) + "\"") | join(",");
def @tsv: _cells(_replace([["\\", "\\\\"], ["\t", "\\t"], ["\n", "\\n"], ["\r", "\\r"]])) | join("\t");
def @html: tostring | _replace([["&", "&amp;"], ["<", "&lt;"], [">", "&gt;"], ["'", "&#39;"], ["\"", "&quot;"]]);
