package main

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-sql/v4/pkg/sql"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry/bench/internal/postings"
)

// watermillPeer publishes a message in the transaction of the posting. One subscriber reads the outbox
// directly, without the forwarder and the broker that would usually follow it.
var watermillPeer = postings.Peer{
	Name:   "Watermill",
	Module: "github.com/ThreeDotsLabs/watermill-sql/v4",
	Unrecorded: `SELECT EXISTS (SELECT FROM watermill.watermill_posted
		WHERE transaction_id > (SELECT last_processed_transaction_id FROM watermill.watermill_offsets_posted))`,
	Start: startWatermill,
}

const topic = "posted"

// outbox has large batches, because the subscriber waits for a connection behind all callers before each one.
var outbox = sql.DefaultPostgreSQLSchema{SubscribeBatchSize: 1000}

func startWatermill(ctx context.Context, env postings.Environment) (postings.Instance, error) {
	config := sql.SubscriberConfig{SchemaAdapter: outbox, OffsetsAdapter: sql.DefaultPostgreSQLOffsetsAdapter{}, InitializeSchema: true}
	if !env.DefaultPolling { // The last messages of a round would wait for up to a second.
		config.PollInterval = 100 * time.Millisecond
	}

	subscriber, err := sql.NewSubscriber(sql.BeginnerFromPgx(env.Pool), config, watermill.NopLogger{})
	if err != nil {
		return postings.Instance{}, err
	}
	messages, err := subscriber.Subscribe(ctx, topic)
	if err != nil {
		return postings.Instance{}, err
	}

	var consumer errgroup.Group
	consumer.Go(func() error { return consume(messages, env.Deliver) })
	return postings.Instance{
		Post: func(ctx context.Context, p postings.Posting) (postings.Result, error) {
			return env.PostWithOutbox(ctx, p, func(tx pgx.Tx) error { return publish(tx, p) })
		},
		Stop: func() error { return errors.Join(subscriber.Close(), consumer.Wait()) },
	}, nil
}

func publish(tx pgx.Tx, p postings.Posting) error {
	payload, err := json.Marshal(p)
	if err != nil {
		return err
	}
	publisher, err := sql.NewPublisher(sql.TxFromPgx(tx), sql.PublisherConfig{SchemaAdapter: outbox}, watermill.NopLogger{})
	if err != nil {
		return err
	}
	return publisher.Publish(topic, message.NewMessage(p.ID, payload))
}

func consume(messages <-chan *message.Message, deliver func(postings.Posting)) error {
	for m := range messages {
		var p postings.Posting
		if err := json.Unmarshal(m.Payload, &p); err != nil {
			return err
		}
		deliver(p)
		m.Ack()
	}
	return nil
}
