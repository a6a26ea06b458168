// franz-go's registry client, which leaves payloads to other libraries. See `../clients.py`.
package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"os"

	"github.com/bufbuild/protocompile"
	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

type command struct {
	Do, Topic, Schema, Name, Imported, Framed string
	Kind                                      sr.SchemaType
	Value                                     json.RawMessage
}

var (
	ctx    = context.Background()
	client = must(sr.NewClient(sr.URLs(os.Args[1])))
	header sr.ConfluentHeader
)

func main() {
	for in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout); in.More(); {
		var c command
		check(in.Decode(&c))
		if c.Do == "write" {
			check(out.Encode(map[string]string{"framed": hex.EncodeToString(write(c))}))
		} else {
			check(out.Encode(read(must(hex.DecodeString(c.Framed)))))
		}
	}
}

func write(c command) []byte {
	imported := must(client.CreateSchema(ctx, c.Name, sr.Schema{Schema: c.Imported, Type: c.Kind}))
	references := []sr.SchemaReference{{Name: c.Name, Subject: imported.Subject, Version: imported.Version}}
	added := must(client.CreateSchema(ctx, c.Topic+"-value", sr.Schema{Schema: c.Schema, Type: c.Kind, References: references}))
	payload, indexes := []byte(c.Value), []int(nil)
	switch c.Kind {
	case sr.TypeAvro:
		var value any
		check(json.Unmarshal(c.Value, &value))
		payload = must(avro.Marshal(avroSchema(added.Schema), value))
	case sr.TypeProtobuf:
		message := newMessage(added.Schema, 0)
		check(protojson.Unmarshal(c.Value, message))
		payload, indexes = must(proto.Marshal(message)), []int{0}
	}
	return append(must(header.AppendEncode(nil, added.ID, indexes)), payload...)
}

func read(framed []byte) (value any) {
	id, payload, err := header.DecodeID(framed)
	check(err)
	switch schema := must(client.SchemaByID(ctx, id)); schema.Type {
	case sr.TypeAvro:
		check(avro.Unmarshal(avroSchema(schema), payload, &value))
		return value
	case sr.TypeProtobuf:
		indexes, payload, err := header.DecodeIndex(payload, 1)
		check(err)
		message := newMessage(schema, indexes[0])
		check(proto.Unmarshal(payload, message))
		return json.RawMessage(must(protojson.Marshal(message)))
	}
	return json.RawMessage(payload)
}

func imports(schema sr.Schema) map[string]string {
	texts := map[string]string{}
	for _, it := range schema.References {
		texts[it.Name] = must(client.SchemaByVersion(ctx, it.Subject, it.Version)).Schema.Schema
	}
	return texts
}

func avroSchema(schema sr.Schema) avro.Schema {
	var names avro.SchemaCache
	for _, text := range imports(schema) {
		must(avro.ParseWithCache(text, "", &names))
	}
	return must(avro.ParseWithCache(schema.Schema, "", &names))
}

func newMessage(schema sr.Schema, index int) *dynamicpb.Message {
	files := imports(schema)
	files["root"] = schema.Schema
	compiler := protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(files)}}
	return dynamicpb.NewMessage(must(compiler.Compile(ctx, "root"))[0].Messages().Get(index))
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
