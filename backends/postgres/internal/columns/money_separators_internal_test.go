package columns

import (
	"strings"
	"testing"
)

func TestOnlyADecimalMarkIsMisplaced(t *testing.T) {
	t.Parallel()
	tests := []struct {
		german string // It is also tried with dots and commas swapped.
		lost   bool
	}{
		{"12.34", true},
		{"-12.5 €", true},
		{"1.2345", true},
		{"1234.567", true},
		{"0.125", true},
		{".125", true},
		{"1.234.56", true},
		{"1,234.56", true},

		{"", false},
		{"12,34", false},
		{"1.250", false},
		{"10.000", false},
		{"-1.000.000,50 €", false},
		{"1.23.456,00", false},
		{"kr.12,50", false},
		{"12,50 kr.", false},
	}

	for _, test := range tests {
		english := strings.NewReplacer(".", ",", ",", ".").Replace(test.german)
		for separator, text := range map[string]string{".": test.german, ",": english} {
			single, array := column{Thousands: separator}, column{Thousands: separator, PlainArrayOID: moneyArrayOID}

			if single.losesDecimalMark([]byte(text)) != test.lost || array.losesDecimalMark([]byte(`{1,25,"`+text+`",7}`)) != test.lost {
				t.Errorf("%q with the separator %q: want the mark lost: %v", text, separator, test.lost)
			}
		}
	}
}
