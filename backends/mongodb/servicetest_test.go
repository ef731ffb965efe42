package mongodb_test

import (
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/servicetest"
)

func TestServiceCalls(t *testing.T) {
	t.Parallel()
	servicetest.Run(t, servicetest.Store{Open: func(t *testing.T) goferry.DB { return newDB(t, replicaSet) }})
}
