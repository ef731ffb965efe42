package ctl

import (
	"context"
	"fmt"
	"strings"

	"github.com/goferry/goferry/internal/service/stuck"
)

func reject(ctx context.Context, s *session) error {
	if s.Bool("all") && len(s.args) == 0 {
		return rejectAll(ctx, s)
	} else if s.Bool("all") || len(s.args) != 2 {
		return usagef("reject takes STORE KEY OFFSET, or STORE and -all")
	}
	key := s.args[0]
	v, offset, err := s.entry(ctx, s.String("view"), s.args[1])
	if err != nil {
		return err
	}
	if v.View != stuck.View {
		if err = stuck.EntryOf(v.logs, key, offset).RequestRejection(ctx, v.View, s.String("reason")); err == nil {
			s.report(v, key, fmt.Sprintf("will have its commands at offset %d rejected by the running service", offset))
		}
		return err
	}
	service, err := s.service(v.Kind, v.logs)
	if err != nil {
		return err
	}
	messages, err := service.Reject(ctx, key, offset, s.String("reason"))
	if err != nil {
		return err
	}
	if len(messages) == 0 {
		s.report(v, key, fmt.Sprintf("has no messages at offset %d", offset))
	}
	for _, m := range messages {
		s.report(v, key, describe(m)+" "+outcome(m))
	}
	return nil
}

func rejectAll(ctx context.Context, s *session) error {
	v, _, err := s.entry(ctx, s.String("view"), "0")
	if err != nil {
		return err
	}
	for key, err := range v.keys(ctx, false) {
		var k keyJSON
		if err == nil {
			k, err = v.look(ctx, key, false)
		}
		if err == nil && k.Stall != nil {
			if err = stuck.EntryOf(v.logs, key, stuck.All).RequestRejection(ctx, v.View, s.String("reason")); err == nil {
				s.report(v, key, "will have its failing commands rejected by the running service")
				s.Pause(ctx)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func outcome(m stuck.Message) string {
	switch {
	case m.Status == stuck.Applied:
		return "was applied"
	case m.Status == stuck.Trimmed:
		return "was applied or rejected, and its result has been trimmed"
	case len(m.Compensation) == 0:
		return "is rejected"
	}
	return "is rejected; the running service will append the compensation"
}

// describe names a message without its contents.
func describe(m stuck.Message) string {
	switch to := quoteKey(m.To); {
	case m.Command.Data == "":
		return "a compensation for " + to
	case len(m.Compensation) == 0:
		return "a message to " + to + " without a compensation"
	default:
		return "a message to " + to + " with a compensation"
	}
}

// checkDelivered returns an error that says what would be lost if the entry were discarded.
func checkDelivered(ctx context.Context, entry stuck.Entry) error {
	messages, err := entry.Messages(ctx)
	if err != nil {
		return fmt.Errorf("cannot tell which messages would be lost (-force discards them regardless): %w", err)
	}
	var lost []string
	advice := fmt.Sprintf("To compensate the sender instead, run: ferryctl reject STORE %s %d", shellKey(entry.Key), entry.Offset)
	for _, m := range messages {
		if m.Status != stuck.Undelivered {
			continue
		}
		if lost = append(lost, describe(m)); m.Command.Data == "" {
			advice = "A compensation cannot be rejected: fix the cause that the pending command shows"
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return foundf("discarding would permanently lose %s.\n%s\nTo accept the loss, set -force", strings.Join(lost, ", and "), advice)
}
