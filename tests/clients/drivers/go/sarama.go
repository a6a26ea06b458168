package main

import (
	"errors"
	"log"

	"github.com/IBM/sarama"
	"github.com/rcrowley/go-metrics"
)

// 30 s at Sarama's backoff of 100 ms. Its default of 3 retries ends before any election does.
const saramaIdempotentRetries = 300

var saramaAcks = map[string]sarama.RequiredAcks{"0": sarama.NoResponse, "1": sarama.WaitForLocal, "all": sarama.WaitForAll}

type saramaClient struct {
	bootstrap []string
	security  security
}

func newSarama(bootstrap []string) saramaClient {
	sarama.Logger = log.Default()
	return saramaClient{bootstrap: bootstrap}
}

func (s saramaClient) with(other security) client { return saramaClient{s.bootstrap, other} }

func (saramaClient) about() object {
	return object{
		"version":   versionOf("github.com/IBM/sarama"),
		"codecs":    []string{"none", "gzip", "snappy", "lz4", "zstd"},
		"protocols": []string{"classic"},
	}
}

type saramaProducer struct {
	producer sarama.SyncProducer
	metrics  metrics.Registry
}

func (s saramaClient) openProducer(c command) (producer, error) {
	config := s.security.saramaConfig()
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	if c.Acks != "" {
		config.Producer.RequiredAcks = saramaAcks[c.Acks]
		if err := config.Producer.Compression.UnmarshalText([]byte(c.Codec)); err != nil {
			return nil, err
		}
	}
	if c.Idempotent {
		config.Producer.Idempotent = true
		config.Producer.Retry.Max = saramaIdempotentRetries
		// Sarama refuses idempotence with more.
		config.Net.MaxOpenRequests = 1
	}
	config.Producer.Transaction.ID = c.TransactionalID
	opened, err := sarama.NewSyncProducer(s.bootstrap, config)
	if err != nil {
		return nil, err
	}
	return saramaProducer{opened, config.MetricRegistry}, nil
}

func (p saramaProducer) send(topic string, records []record) ([]int64, error) {
	messages := make([]*sarama.ProducerMessage, len(records))
	for i, r := range records {
		messages[i] = &sarama.ProducerMessage{
			Topic:     topic,
			Partition: r.Partition,
			Timestamp: r.time(),
			Key:       sarama.ByteEncoder(r.Key),
			Value:     sarama.ByteEncoder(r.Value),
		}
		for _, header := range r.Headers {
			messages[i].Headers = append(messages[i].Headers, sarama.RecordHeader{Key: header[0], Value: header[1]})
		}
	}
	if err := p.producer.SendMessages(messages); err != nil {
		// The list's own message only counts its entries.
		if failures, ok := errors.AsType[sarama.ProducerErrors](err); ok {
			return nil, failures[0].Err
		}
		return nil, err
	}
	offsets := make([]int64, len(messages))
	for i, message := range messages {
		offsets[i] = message.Offset
	}
	return offsets, nil
}

func (p saramaProducer) largestRequestBytes() int64 {
	return p.metrics.Get("request-size").(metrics.Histogram).Max()
}

func (p saramaProducer) close() error {
	return p.producer.Close()
}
