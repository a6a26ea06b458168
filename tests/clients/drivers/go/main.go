// Drives franz-go, Sarama or kafka-go: `go-driver CLIENT BOOTSTRAP`. `../../driver.py` has the commands.
//
// For more data than JSON carries quickly, the first two also know:
//
//	open_producer                                 without arguments: all settings are the client's defaults
//	send_random     topic partitions value_bytes  one record to each partition; checksums, largest_request_bytes
//	poll_checksums  max_wait_ms                   as poll, but a record is partition, offset and its value's checksum
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"runtime/debug"
	"strings"
	"time"
)

// As in the other drivers: a classic group notices a change within half a second.
const (
	sessionTimeout    = 6 * time.Second
	heartbeatInterval = 500 * time.Millisecond
)

// The most records that one poll returns.
const pollRecordsMax = 1000

var errNotInClient = errors.New("it has no such command")

type object = map[string]any

// The arguments of all commands; each uses a few.
type command struct {
	Do         string
	Topic      string
	Group      string
	Acks       string
	Codec      string
	Idempotent bool
	Records    []record
	Reset      string
	Rack       string
	Protocol   string
	MaxWaitMs  int64 `json:"max_wait_ms"`
	Partition  int32
	Partitions int32
	Total      int32
	Configs    map[string]*string
	Name       string
	Value      *string
	At         any
	Before     int64
	ValueBytes int `json:"value_bytes"`

	TransactionalID string `json:"transactional_id"`
	Commit          bool
	Offset          int64
	Isolation       string
	FetchBytes      int32 `json:"fetch_bytes"`
	TimeoutMs       int64 `json:"timeout_ms"`

	CA, Certificate, Key, Mechanism, User, Secret string
}

type client interface {
	about() object
	with(s security) client
	openProducer(c command) (producer, error)
	openConsumer(c command) (consumer, error)
	// Connects for each command, so that no answer comes from the client's cache of metadata.
	administer(c command) (object, error)
}

type producer interface {
	// Returns the records' offsets once all are acknowledged.
	send(topic string, records []record) ([]int64, error)
	beginTransaction() error
	sendOffsets(c command) error
	endTransaction(commit bool) error
	largestRequestBytes() int64
	close() error
}

type consumer interface {
	// Returns records, and the errors that the client reports to an application.
	poll(maxWait time.Duration) ([]record, []error)
	commit() error
	close() error
}

type driver struct {
	client       client
	producer     producer
	knowsOffsets bool
	consumer     consumer
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: go-driver franz-go|sarama|kafka-go BOOTSTRAP")
	}
	bootstrap := strings.Split(os.Args[2], ",")
	d := driver{client: map[string]client{"franz-go": franz{bootstrap: bootstrap}, "sarama": newSarama(bootstrap), "kafka-go": kafkaGo{bootstrap}}[os.Args[1]]}
	if d.client == nil {
		log.Fatalf("unknown client %q", os.Args[1])
	}
	commands, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var c command
		if err := commands.Decode(&c); err == io.EOF {
			return
		} else if err != nil {
			log.Fatalf("reading a command: %v", err)
		}
		answer, err := d.carryOut(c)
		if err != nil {
			answer = object{"error": errorOf(err)}
		} else if answer == nil {
			answer = object{}
		}
		if err := answers.Encode(answer); err != nil {
			log.Fatalf("writing an answer: %v", err)
		}
	}
}

func (d *driver) carryOut(c command) (answer object, err error) {
	switch c.Do {
	case "about":
		return d.client.about(), nil
	case "secure":
		var s security
		s, err = loadSecurity(c)
		d.client = d.client.with(s)
	case "open_producer":
		if d.producer != nil {
			// `send` has reported its failure. Close it so that it does not keep retrying alongside the new producer.
			_ = d.producer.close()
		}
		d.knowsOffsets = c.Acks != "0"
		d.producer, err = d.client.openProducer(c)
	case "send":
		return d.send(c)
	case "send_random":
		return d.sendRandom(c)
	case "open_session":
		f, isFranz := d.client.(franz)
		if !isFranz {
			return nil, errNotInClient
		}
		d.producer, d.consumer, err = f.openSession(c)
	case "begin_transaction":
		err = d.producer.beginTransaction()
	case "send_offsets":
		err = d.producer.sendOffsets(c)
	case "end_transaction":
		err = d.producer.endTransaction(c.Commit)
	case "position":
		err = errNotInClient
	case "close_producer":
		err = d.producer.close()
		d.producer = nil
	case "open_consumer":
		d.consumer, err = d.client.openConsumer(c)
	case "poll":
		return d.poll(c, func(r record) any { return r }), nil
	case "poll_checksums":
		return d.poll(c, func(r record) any {
			return object{"partition": r.Partition, "offset": r.Offset, "checksum": r.checksum()}
		}), nil
	case "commit":
		err = d.consumer.commit()
	case "close_consumer":
		err = d.consumer.close()
	default:
		return d.client.administer(c)
	}
	return nil, err
}

func (d *driver) send(c command) (object, error) {
	offsets, err := d.producer.send(c.Topic, c.Records)
	if !d.knowsOffsets {
		return object{"offsets": make([]*int64, len(offsets))}, err
	}
	return object{"offsets": offsets}, err
}

func (d *driver) sendRandom(c command) (object, error) {
	var records []record
	var checksums []uint32
	for partition := range c.Partitions {
		r := randomRecord(partition, c.ValueBytes)
		records, checksums = append(records, r), append(checksums, r.checksum())
	}
	if _, err := d.producer.send(c.Topic, records); err != nil {
		return nil, err
	}
	return object{"checksums": checksums, "largest_request_bytes": d.producer.largestRequestBytes()}, nil
}

func (d *driver) poll(c command, show func(record) any) object {
	records, failures := d.consumer.poll(time.Duration(c.MaxWaitMs) * time.Millisecond)
	shown, reported := []any{}, []object{}
	for _, r := range records {
		shown = append(shown, show(r))
	}
	for _, err := range failures {
		reported = append(reported, errorOf(err))
	}
	return object{"records": shown, "errors": reported}
}

func errorOf(err error) object {
	code := fmt.Sprintf("%T", err)
	if errors.Is(err, errNotInClient) {
		code = "NOT_IN_CLIENT"
	}
	return object{"code": code, "message": err.Error()}
}

// The version of a module that this program was built with.
func versionOf(module string) string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, dependency := range build.Deps {
			if dependency.Path == module {
				return strings.TrimPrefix(dependency.Version, "v")
			}
		}
	}
	return "unknown"
}
