package checks_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/instances"
)

func TestAlerts(t *testing.T) {
	t.Parallel()
	instances.CheckAlertsOf(t, program(t), walletDir+"/alerts.yml", func(url string) { // Histograms appear with the first batch.
		request, err := http.NewRequest("POST", url+"/wallets/alice/deposit", strings.NewReader(`{"Cents": 1}`))
		assert.Must(t, err)
		request.Header.Set("Idempotency-Key", "1")
		response, err := http.DefaultClient.Do(request)
		assert.Must(t, err)
		assert.Must(t, response.Body.Close())
	})
}
