package share

import "errors"

// Retry runs again, as one batch, the operations whose error in errs is target. It replaces these errors
// and returns errs. A nil target selects the operations without an error.
func Retry[T any](batch []T, errs []error, target error, run func([]T) []error) []error {
	var selected []T
	var indexes []int // the position in batch of each selected operation
	for i, err := range errs {
		if errors.Is(err, target) {
			selected = append(selected, batch[i])
			indexes = append(indexes, i)
		}
	}

	if len(selected) > 0 {
		for i, err := range run(selected) {
			errs[indexes[i]] = err
		}
	}
	return errs
}

// Halves runs the halves of batch one after the other, and returns the errors of both. A single operation
// is not split.
func Halves[T any](batch []T, run func([]T) []error) []error {
	half := len(batch) / 2
	if half == 0 {
		return run(batch)
	}
	return append(run(batch[:half]), run(batch[half:])...)
}
