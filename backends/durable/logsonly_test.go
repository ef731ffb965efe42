package durable_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
)

func TestLogsOnlyRefusesRecords(t *testing.T) {
	t.Parallel()
	kind := reflect.ValueOf(durable.LogsOnly(newLogMaps()))
	for method := range reflect.TypeFor[durable.Engine]().Methods() {
		args := []reflect.Value{reflect.ValueOf(t.Context())}
		for i := 1; i < method.Type.NumIn(); i++ {
			args = append(args, reflect.Zero(method.Type.In(i)))
		}
		results := kind.MethodByName(method.Name).Call(args)
		err, _ := results[len(results)-1].Interface().(error)
		if !errors.Is(err, errors.ErrUnsupported) || !failure.IsPermanent(err) || !failure.IsNotWritten(err) {
			t.Errorf("%s: got %v, want a permanent ErrUnsupported with nothing written", method.Name, err)
		}
	}
}
