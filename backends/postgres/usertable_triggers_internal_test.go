package postgres

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/internal/assert"
)

// The frames are from the translations of PostgreSQL 15. A server uses one only if its machine has the locale.
func TestATriggerIsRecognizedInAnyLanguage(t *testing.T) {
	t.Parallel()
	frames := []string{
		"PL/pgSQL-Funktion %s Zeile 1 bei PERFORM",
		"функция PL/pgSQL %s, строка 1, оператор PERFORM",
		"%s PL/pgSQL fonksiyonu, 1. satır, PERFORM içinde",
		"PL/pgSQL関数%sの1行目 - PERFORM",
		`PL/pgSQL 함수 "%s" 의 1번째 PERFORM`,
		"在PERFORM的第1行的PL/pgSQL函数%s",
	}

	for _, frame := range frames {
		for signature, want := range map[string]bool{"audit()": true, "parse(text)": false} {
			stack := "SELECT now()\n" + fmt.Sprintf(frame, signature)
			assert.Equal(t, isInTrigger(&pgconn.PgError{Where: stack}), want)
		}
	}
}
