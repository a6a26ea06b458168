package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

// How long a member waits after a failed session before it joins again.
const saramaRejoinBackoff = 100 * time.Millisecond

// Turns Sarama's channels and callbacks into polls.
type saramaConsumer struct {
	client sarama.Client
	// The consumer group, or each partition's consumer.
	sources    []interface{ Close() error }
	closing    context.Context
	stop       context.CancelFunc
	deliveries chan delivery
	// By partition, the last record that was polled and is not committed.
	uncommitted map[int32]delivery
}

// A message or an error. Without a group there is no session.
type delivery struct {
	message *sarama.ConsumerMessage
	session sarama.ConsumerGroupSession
	err     error
}

func (s saramaClient) openConsumer(c command) (consumer, error) {
	config := s.security.saramaConfig()
	config.Consumer.Return.Errors = true
	config.Consumer.Offsets.AutoCommit.Enable = false
	config.Consumer.Group.Session.Timeout = sessionTimeout
	config.Consumer.Group.Heartbeat.Interval = heartbeatInterval
	config.RackID = c.Rack
	if c.Isolation == "read_committed" {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	if c.FetchBytes != 0 {
		config.Consumer.Fetch.Default = c.FetchBytes
	}
	if c.Reset == "earliest" {
		config.Consumer.Offsets.Initial = sarama.OffsetOldest
	}
	client, err := sarama.NewClient(s.bootstrap, config)
	if err != nil {
		return nil, err
	}
	opened := &saramaConsumer{client: client, deliveries: make(chan delivery, pollRecordsMax), uncommitted: map[int32]delivery{}}
	opened.closing, opened.stop = context.WithCancel(context.Background())
	if c.Group == "" {
		return opened, opened.readAllPartitions(c.Topic)
	}
	return opened, opened.join(c.Group, c.Topic)
}

func (c *saramaConsumer) readAllPartitions(topic string) error {
	all, err := sarama.NewConsumerFromClient(c.client)
	if err != nil {
		return err
	}
	partitions, err := all.Partitions(topic)
	if err != nil {
		return err
	}
	for _, partition := range partitions {
		source, err := all.ConsumePartition(topic, partition, 0)
		if err != nil {
			return err
		}
		c.sources = append(c.sources, source)
		go func() {
			for message := range source.Messages() {
				c.deliver(c.closing, delivery{message: message})
			}
		}()
		go func() {
			for err := range source.Errors() {
				c.deliver(c.closing, delivery{err: err})
			}
		}()
	}
	return nil
}

func (c *saramaConsumer) join(name, topic string) error {
	group, err := sarama.NewConsumerGroupFromClient(name, c.client)
	if err != nil {
		return err
	}
	c.sources = append(c.sources, group)
	go func() {
		// Each rebalance ends a session, and with it `Consume`.
		for c.closing.Err() == nil {
			if err := group.Consume(c.closing, []string{topic}, c); err != nil {
				c.deliver(c.closing, delivery{err: err})
				time.Sleep(saramaRejoinBackoff)
			}
		}
	}()
	go func() {
		for err := range group.Errors() {
			c.deliver(c.closing, delivery{err: err})
		}
	}()
	return nil
}

// Setup, Cleanup and ConsumeClaim implement sarama.ConsumerGroupHandler.
func (*saramaConsumer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*saramaConsumer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c *saramaConsumer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case message, isOpen := <-claim.Messages():
			if !isOpen {
				return nil
			}
			c.deliver(session.Context(), delivery{message: message, session: session})
		case <-session.Context().Done():
			return nil
		}
	}
}

func (c *saramaConsumer) deliver(until context.Context, d delivery) {
	select {
	case c.deliveries <- d:
	case <-until.Done():
	}
}

func (c *saramaConsumer) poll(maxWait time.Duration) (records []record, failures []error) {
	var deliveries []delivery
	select {
	case first := <-c.deliveries:
		deliveries = append(deliveries, first)
	case <-time.After(maxWait):
	}
	for range len(c.deliveries) {
		deliveries = append(deliveries, <-c.deliveries)
	}
	for _, d := range deliveries {
		if d.err != nil {
			failures = append(failures, d.err)
			continue
		}
		if d.session != nil {
			if d.session.Context().Err() != nil {
				// The partition's next owner reads it again.
				continue
			}
			c.uncommitted[d.message.Partition] = d
		}
		r := consumedRecord(d.message.Partition, d.message.Offset, d.message.Timestamp, d.message.Key, d.message.Value)
		for _, header := range d.message.Headers {
			r.Headers = append(r.Headers, [2]latin1{header.Key, header.Value})
		}
		records = append(records, r)
	}
	return records, failures
}

// Sarama reports a refused commit among the errors of a later poll.
func (c *saramaConsumer) commit() error {
	var current sarama.ConsumerGroupSession
	var err error
	for _, d := range c.uncommitted {
		if d.session.Context().Err() != nil {
			err = errors.New("the session ended before its records were committed")
			continue
		}
		d.session.MarkMessage(d.message, "")
		current = d.session
	}
	clear(c.uncommitted)
	if current != nil {
		current.Commit()
	}
	return err
}

func (c *saramaConsumer) close() error {
	c.stop()
	// All at once: each waits for the fetch that is in flight.
	var closed sync.WaitGroup
	for _, source := range c.sources {
		closed.Go(func() {
			// `Close` returns the errors that were not polled yet: those of an earlier rebalance or election.
			if err := source.Close(); err != nil {
				sarama.Logger.Printf("closing the consumer: %v", err)
			}
		})
	}
	closed.Wait()
	return c.client.Close()
}
