package main

import (
	"context"
	"errors"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

func (p *franzProducer) beginTransaction() error { return p.client.BeginTransaction() }

func (p *franzProducer) sendOffsets(command) error { return errNotInClient }

func (p *franzProducer) endTransaction(commit bool) error {
	return p.client.EndTransaction(context.Background(), kgo.TransactionEndTry(commit))
}

// A producer that is also a group's member.
type franzSession struct {
	*franzProducer
	session *kgo.GroupTransactSession
}

func (f franz) openSession(c command) (producer, consumer, error) {
	options := f.withConnection(kgo.TransactionalID(c.TransactionalID), kgo.ConsumerGroup(c.Group), kgo.ConsumeTopics(c.Topic))
	session, err := kgo.NewGroupTransactSession(options...)
	if err != nil {
		return nil, nil, err
	}
	return franzSession{&franzProducer{client: session.Client()}, session}, franzConsumer{session.Client()}, nil
}

func (s franzSession) beginTransaction() error { return s.session.Begin() }

// `End` sends the offsets of what was polled.
func (s franzSession) sendOffsets(command) error { return nil }

func (s franzSession) endTransaction(commit bool) error {
	committed, err := s.session.End(context.Background(), kgo.TransactionEndTry(commit))
	if err == nil && committed != commit {
		return errors.New("the session aborted the transaction")
	}
	return err
}

func (p saramaProducer) beginTransaction() error { return p.producer.BeginTxn() }

func (p saramaProducer) sendOffsets(c command) error {
	return p.producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{c.Topic: {{Offset: c.Offset}}}, c.Group)
}

func (p saramaProducer) endTransaction(commit bool) error {
	if commit {
		return p.producer.CommitTxn()
	}
	return p.producer.AbortTxn()
}
