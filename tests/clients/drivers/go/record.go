package main

import (
	"crypto/rand"
	"encoding/json"
	"hash/crc32"
	"time"
)

type record struct {
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Timestamp *int64 `json:"timestamp"`
	Key       latin1 `json:"key"`
	Value     latin1 `json:"value"`
	// Pairs of name and value; never nil.
	Headers [][2]latin1 `json:"headers"`
}

func consumedRecord(partition int32, offset int64, at time.Time, key, value []byte) record {
	milliseconds := at.UnixMilli()
	return record{partition, offset, &milliseconds, key, value, [][2]latin1{}}
}

// No codec makes its value smaller.
func randomRecord(partition int32, valueBytes int) record {
	value := make([]byte, valueBytes)
	rand.Read(value)
	return record{Partition: partition, Value: value}
}

// Both clients take the zero time for "now".
func (r record) time() time.Time {
	if r.Timestamp == nil {
		return time.Time{}
	}
	return time.UnixMilli(*r.Timestamp)
}

func (r record) checksum() uint32 {
	return crc32.ChecksumIEEE(r.Value)
}

// Bytes encoded as text, one character per byte. Nil is null, which differs from empty.
type latin1 []byte

func (data latin1) MarshalJSON() ([]byte, error) {
	if data == nil {
		return []byte("null"), nil
	}
	characters := make([]rune, len(data))
	for i, b := range data {
		characters[i] = rune(b)
	}
	return json.Marshal(string(characters))
}

func (data *latin1) UnmarshalJSON(encoded []byte) error {
	var text *string
	if err := json.Unmarshal(encoded, &text); err != nil || text == nil {
		return err
	}
	*data = latin1{}
	for _, character := range *text {
		*data = append(*data, byte(character))
	}
	return nil
}
