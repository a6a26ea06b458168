package main

import (
	"context"
	"errors"
	"time"

	"github.com/segmentio/kafka-go"
)

// Drives the Reader of segmentio/kafka-go, which knows no transactions. Without a group it reads only partition 0.
type kafkaGo struct{ bootstrap []string }

type kafkaGoConsumer struct {
	reader      *kafka.Reader
	uncommitted []kafka.Message
}

func (kafkaGo) about() object {
	return object{"version": versionOf("github.com/segmentio/kafka-go")}
}

func (k kafkaGo) with(security) client { return k }

func (kafkaGo) openProducer(command) (producer, error) { return nil, errNotInClient }

func (kafkaGo) administer(command) (object, error) { return nil, errNotInClient }

func (k kafkaGo) openConsumer(c command) (consumer, error) {
	return &kafkaGoConsumer{reader: kafka.NewReader(kafka.ReaderConfig{
		Brokers:           k.bootstrap,
		Topic:             c.Topic,
		GroupID:           c.Group,
		MaxWait:           time.Second,
		SessionTimeout:    sessionTimeout,
		HeartbeatInterval: heartbeatInterval,
	})}, nil
}

// Returns one record at most.
func (k *kafkaGoConsumer) poll(maxWait time.Duration) ([]record, []error) {
	waiting, stop := context.WithTimeout(context.Background(), maxWait)
	defer stop()
	message, err := k.reader.FetchMessage(waiting)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, nil
	} else if err != nil {
		return nil, []error{err}
	}
	k.uncommitted = append(k.uncommitted, message)
	return []record{consumedRecord(int32(message.Partition), message.Offset, message.Time, message.Key, message.Value)}, nil
}

func (k *kafkaGoConsumer) commit() error {
	messages := k.uncommitted
	k.uncommitted = nil
	return k.reader.CommitMessages(context.Background(), messages...)
}

func (k *kafkaGoConsumer) close() error { return k.reader.Close() }
