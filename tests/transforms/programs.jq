.
.id, .address.city, .missing.deeper, .tags[0], .tags[-1], .missing[0]
select(.total > 100 and .note == null) | .id
select(.paid | not) | .id
select(has("address")) | .address | keys
{id, city: .address.city, "the name": .name, (.email): 1}
del(.email, .address.zip, .items[].price)
del(.items[] | select(.n < 2)) | .items
del(.tags[0, 2]) | .tags
.meta.source.name = "shop" | .meta
.address.city |= (. // "unknown") | .address
.id += 1 | .total *= 2 | .note //= "none" | {id, total, note}
.customer = .name | del(.name) | keys_unsorted
. + {version: 2} | .version, length
. * {address: {country: "DE"}} | .address
.id as $id | .items[] | .order = $id
. as {id: $id, tags: [$first]} | {$id, $first}
.items | map(.n * .price) | add
.items | map(select(.sku == "x")) | length
.items | sort_by(-.n) | map(.n)
.items | group_by(.sku) | map({sku: .[0].sku, n: (map(.n) | add)})
.items | unique_by(.sku), min_by(.n), max_by(.price)
.items | any(.n > 3), all(.n > 1)
.items | INDEX(.sku)
.items[].price |= . * 2 | .items
reduce .items[] as $item ({}; .[$item.sku] += $item.n)
foreach .items[] as $item (0; . + $item.n)
.tags | unique, sort, reverse, first, last, index("a"), .[1:], join("+")
.tags - ["b"], (.tags | contains(["a"]))
.tags += ["new"] | .tags
.missing[]?, (.missing // "")[1:]
[.tags, [.tags, [.id]]] | flatten, flatten(1)
limit(2; .items[].sku), first(.tags[]), range(0; 6; 2)
.id | IN(1, 2, 3)
with_entries(select(.value != null)) | keys_unsorted
with_entries(.key |= ascii_upcase) | .ID
{id, note} | to_entries | map("\(.key)=\(.value)") | join("&")
.items | map({key: .sku, value: .n}) | from_entries
map_values(type)
walk(if type == "string" then ascii_downcase else . end) | .email, .address
.. | numbers
paths(scalars) | map(tostring) | join(".")
getpath(["address", "zip"]), (setpath(["a", "b"]; 1) | .a)
if .total > 100 then "big" elif .total > 5 then "medium" else "small" end
try error("no \(.id)") catch .
(.name | tonumber)? // -1
.address.zip // "0" | tonumber
.total | floor, ceil, round, tostring, . / 2, (. * 100 | round / 100)
.id % 3, (.id * .id | sqrt), pow(.id; 2), -.id
"\(.id / 1) of \(.total * 2)"
.email | ascii_downcase | split("@") | {user: .[0], domain: .[1]}
.email | startswith("al"), endswith(".com"), ltrimstr("al"), rtrimstr(".org"), contains("@")
.name | length, utf8bytelength, .[0:3], (explode | implode)
.email | test("example"; "i"), sub("^[^@]+"; "***"), gsub("[aeo]"; "_")
.email | capture("(?<user>[^@]+)@(?<host>.+)"), [scan("[a-z]+")], [splits("[@.]")]
.email | match("@(.)") | .offset, .length, .captures[0].string
.name | sub("^ +"; "") | sub(" +$"; "")
.inner | fromjson | ., tojson
[.id, .name, .note, .paid] | @csv, @tsv
.name | @base64, (@base64 | @base64d), @uri, @html, @json, @sh
@uri "https://example.com/?q=\(.email)"
.at | fromdate | ., (. + 86400 | todate), strftime("%Y/%m/%d %H:%M")
.at | strptime("%Y-%m-%dT%H:%M:%SZ") | mktime
1769846400123 / 1000 | floor | todate
def net($rate): . / (1 + $rate); .total | net(0.25)
