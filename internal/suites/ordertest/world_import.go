package ordertest

import (
	"context"
	"fmt"
	"slices"
)

// This file has the caller that imports its batch: it resubmits what has failed, and may be restarted.

// importBatch submits the batch until each input has an answer. It returns the first answer to each.
func (w *world) importBatch(ctx context.Context) []answer {
	answers := make([]answer, len(w.batch))
	answered := 0

	for next := 0; next < len(w.batch); {
		for _, got := range w.submitToLanes(ctx, w.system.caller, w.batch[next:]) {
			if got.failed() {
				break
			}

			if next == answered {
				answers[next] = got
				answered++
			} else if got.text != answers[next].text {
				w.history.contradicted = true
				w.note(fmt.Sprint(w.batch[next], " gets another answer: ", got))
			}
			next++
		}

		switch {
		case w.profile.restarts > 0 && w.choices.maybe():
			w.profile.restarts--
			w.note("the importer restarts")
			next = 0
		case next < len(w.batch):
			w.note("the importer resubmits")
		}
	}
	return answers
}

// importAsRival is a second reader of the same file.
func (w *world) importAsRival() {
	answers := w.submitToLanes(context.Background(), w.system.rival, w.batch)
	if slices.ContainsFunc(answers, answer.failed) {
		panic("the rival's import has failed")
	}

	for i, in := range w.batch {
		w.history.rival = append(w.history.rival, event{in, answers[i]})
	}
	w.note(fmt.Sprint("a second reader gets ", answers))
}
