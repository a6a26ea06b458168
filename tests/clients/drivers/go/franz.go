package main

import (
	"context"
	"errors"
	"log"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var franzCodecs = map[string]kgo.CompressionCodec{
	"none":   kgo.NoCompression(),
	"gzip":   kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(),
	"lz4":    kgo.Lz4Compression(),
	"zstd":   kgo.ZstdCompression(),
}

var franzAcks = map[string]kgo.Acks{"0": kgo.NoAck(), "1": kgo.LeaderAck(), "all": kgo.AllISRAcks()}

type franz struct {
	bootstrap []string
	security  security
}

func (f franz) with(s security) client { return franz{f.bootstrap, s} }

func (franz) about() object {
	return object{
		"version":   versionOf("github.com/twmb/franz-go"),
		"codecs":    []string{"none", "gzip", "snappy", "lz4", "zstd"},
		"protocols": []string{"classic", "consumer"},
	}
}

func (f franz) connect(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(f.withConnection(options...)...)
}

func (f franz) withConnection(options ...kgo.Opt) []kgo.Opt {
	logger := kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, nil)
	options = append(options, f.security.franzOptions()...)
	return append(options, kgo.SeedBrokers(f.bootstrap...), kgo.WithLogger(logger))
}

type franzProducer struct {
	client  *kgo.Client
	mutex   sync.Mutex
	largest int64
}

func (f franz) openProducer(c command) (_ producer, err error) {
	p := &franzProducer{}
	options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.WithHooks(p)}
	if c.Acks != "" {
		options = append(options, kgo.RequiredAcks(franzAcks[c.Acks]), kgo.ProducerBatchCompression(franzCodecs[c.Codec]))
		if !c.Idempotent {
			options = append(options, kgo.DisableIdempotentWrite())
		}
	}
	if c.TransactionalID != "" {
		options = append(options, kgo.TransactionalID(c.TransactionalID))
	}
	if timeout := time.Duration(c.TimeoutMs) * time.Millisecond; timeout != 0 {
		// A produce request times out after the sum of the first two.
		options = append(options, kgo.ProduceRequestTimeout(timeout/2), kgo.RequestTimeoutOverhead(timeout/2))
		options = append(options, kgo.RecordDeliveryTimeout(2*timeout), kgo.MetadataMinAge(timeout/2))
	}
	if p.client, err = f.connect(options...); err != nil {
		return nil, err
	}
	if f.security.tls != nil {
		// A produce call would retry a failed login or handshake for ever.
		if err := p.client.Ping(context.Background()); err != nil {
			p.client.Close()
			return nil, err
		}
	}
	return p, nil
}

func (p *franzProducer) send(topic string, records []record) ([]int64, error) {
	messages := make([]*kgo.Record, len(records))
	for i, r := range records {
		messages[i] = &kgo.Record{Topic: topic, Partition: r.Partition, Timestamp: r.time(), Key: r.Key, Value: r.Value}
		for _, header := range r.Headers {
			messages[i].Headers = append(messages[i].Headers, kgo.RecordHeader{Key: string(header[0]), Value: header[1]})
		}
	}
	if err := p.client.ProduceSync(context.Background(), messages...).FirstErr(); err != nil {
		if errors.Is(err, kerr.UnknownTopicID) {
			// franz-go keeps a topic's first id until the application purges the topic.
			p.client.PurgeTopicsFromClient(topic)
		}
		return nil, err
	}
	offsets := make([]int64, len(messages))
	for i, message := range messages {
		offsets[i] = message.Offset
	}
	return offsets, nil
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (p *franzProducer) OnBrokerWrite(_ kgo.BrokerMetadata, _ int16, bytes int, _, _ time.Duration, _ error) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.largest = max(p.largest, int64(bytes))
}

func (p *franzProducer) largestRequestBytes() int64 {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.largest
}

func (p *franzProducer) close() error {
	p.client.Close()
	return nil
}

type franzConsumer struct{ client *kgo.Client }

func (f franz) openConsumer(c command) (consumer, error) {
	resets := map[string]kgo.Offset{
		"earliest": kgo.NewOffset().AtStart(),
		"latest":   kgo.NewOffset().AtEnd(),
		"none":     kgo.NoResetOffset().AtStart(),
	}
	options := []kgo.Opt{kgo.ConsumeTopics(c.Topic), kgo.ConsumeResetOffset(resets[c.Reset]), kgo.Rack(c.Rack)}
	if c.Isolation == "read_committed" {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if c.FetchBytes != 0 {
		options = append(options, kgo.FetchMaxPartitionBytes(c.FetchBytes))
	}
	if c.Group != "" {
		options = append(options, kgo.ConsumerGroup(c.Group), kgo.DisableAutoCommit())
		if c.Protocol == "consumer" {
			options = append(options, kgo.ServerSideBalancer(), kgo.WithHooks(noClassicFallback{}))
		} else {
			options = append(options, kgo.SessionTimeout(sessionTimeout), kgo.HeartbeatInterval(heartbeatInterval))
		}
	}
	client, err := f.connect(options...)
	return franzConsumer{client}, err
}

// Ends the driver if franz-go falls back to the classic protocol, which it does silently: a scenario would pass untested.
type noClassicFallback struct{}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (noClassicFallback) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.JoinGroup.Int16() {
		log.Fatal("franz-go fell back to the classic group protocol")
	}
}

func (c franzConsumer) poll(maxWait time.Duration) (records []record, failures []error) {
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	fetches := c.client.PollRecords(ctx, pollRecordsMax)
	for _, message := range fetches.Records() {
		r := consumedRecord(message.Partition, message.Offset, message.Timestamp, message.Key, message.Value)
		for _, header := range message.Headers {
			r.Headers = append(r.Headers, [2]latin1{latin1(header.Key), header.Value})
		}
		records = append(records, r)
	}
	for _, failure := range fetches.Errors() {
		if errors.Is(failure.Err, context.DeadlineExceeded) {
			continue
		}
		failures = append(failures, failure.Err)
		if errors.Is(failure.Err, kerr.UnknownTopicID) {
			// As for the producer: the topic was created again.
			c.client.PurgeTopicsFromClient(failure.Topic)
			c.client.AddConsumeTopics(failure.Topic)
		}
	}
	return records, failures
}

func (c franzConsumer) commit() error {
	return c.client.CommitUncommittedOffsets(context.Background())
}

func (c franzConsumer) close() error {
	c.client.Close()
	return nil
}
