package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/goferry/goferry"
)

// Receipt is what clients and the webhook see of an entry.
type Receipt struct {
	Wallet string
	Events []NamedEvent
}

type NamedEvent struct {
	Name string
	Data Event
}

func receiptOf(entry goferry.Entry[Event]) Receipt {
	receipt := Receipt{Wallet: entry.Key}
	for i, event := range entry.Events {
		receipt.Events = append(receipt.Events, NamedEvent{entry.EventNames[i], event})
	}

	return receipt
}

// Webhook is a URL that wants to know about events.
type Webhook string

func (url Webhook) post(ctx context.Context, entry goferry.Entry[Event]) error {
	if len(entry.Events) == 0 {
		return nil
	}

	body, err := json.Marshal(receiptOf(entry))
	if err != nil {
		return err
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodPost, string(url), bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", entry.UID())

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode >= 300 {
		return fmt.Errorf("the webhook has answered %s", response.Status)
	}

	return nil
}
