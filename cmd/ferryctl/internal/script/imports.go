package script

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/goferry/goferry/cmd/ferryctl/internal/stores"
	"github.com/goferry/goferry/outbox"
)

// importLine changes the balance of Key. Its amount is also its ID.
type importLine struct {
	Key   string
	Cents int
}

// runImport imports into the kind "imports", and prints the rejection of each line. The key "opened" rejects a withdrawal that
// its later deposit would cover. The key "new" has only a rejection.
func runImport(ctx context.Context, s *stores.Store, out io.Writer) error {
	step := func(balance int, line importLine) (int, int, error) {
		if balance+line.Cents < 0 {
			return balance, 0, errors.New("overdrawn")
		}
		return balance + line.Cents, line.Cents, nil
	}
	write := outbox.New(func(line importLine) string { return strconv.Itoa(line.Cents) }, step, outbox.Config{})

	balances, err := outbox.Open(write, outbox.OnEngine[int](s.Kind("imports")), func(line importLine) string { return line.Key }, outbox.Options{})
	if err != nil {
		return err
	}

	outcomes, errs := balances.SubmitInOrder(ctx, []importLine{{"opened", -5}, {"opened", 9}, {"new", -1}})
	for _, outcome := range outcomes {
		fmt.Fprint(out, outcome.Result.Rejection, ";")
	}
	return errors.Join(append(errs, balances.Close(ctx))...)
}
