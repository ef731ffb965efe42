package sheets

import "testing"

func TestTotalsAreToldFromRecords(t *testing.T) {
	t.Parallel()
	tests := map[string]bool{ // The formula is in C5.
		"=SUM(C2:C4)":               true,
		"= sum( $c$2 : $c$4 )":      true,
		"=SUM(C6:C)":                true,
		"=SUBTOTAL(9;C2:C4)":        true,
		"=ROUND(AVERAGE(C2:C4),2)":  true,
		`=SUMIF(B2:B4,"A5",C2:C4)`:  true,
		"=SUM(C2,C4)":               true,
		"=C2+C3+C4":                 true,
		"=COUNTA(C2:C4)":            true,
		"=MAX(C2:C4)":               true,
		"=SUM(Table1[Unit price])":  true,
		"=SUM(Table1[count])":       false,
		"=SUM(D5:F5)":               false,
		"=SUM(B$2:B5)":              false,
		"=SUM(B2:B4)":               false,
		"=C4+B5":                    false,
		"=SUM(C4,1)":                false,
		"=B5-SUM(C$2:C4)":           false,
		"=SUM(B$2:B5)-SUM(C$2:C4)":  false,
		"=MAX(C$2:C4)+1":            false,
		"=SUM(März!C2:C4)":          false,
		"=SUM('Last year'!$C$2:C4)": false,

		"=SUM(C2:INDEX(C:C,ROW()-1))":    true,
		"=SUM(C2:OFFSET(C5,-1,0))":       true,
		`=SUM(INDIRECT("C2:C"&ROW()-1))`: true,
		"=SUM(Stock!C2:C4)":              true,
		"=SUM('Stock'!C2:C4)":            true,
		"=SUM(OldStock!C2:C4)":           false,
		"=SUM(B2:INDEX(B:B,ROW()))":      false,
		"=C4+$C$2":                       false,
	}
	for formula, want := range tests {
		if got := totalsColumn(formula, "Stock", place{row: 5, column: 2}, "Unit price"); got != want {
			t.Errorf("%s: got %v, want %v", formula, got, want)
		}
	}
}

func TestOnlyALiteralLabelIsAFixedKey(t *testing.T) {
	t.Parallel()
	tests := []struct {
		formula, key string
		want         bool
	}{
		{`=HYPERLINK("https://example.com/"&B2, "a,b")`, "a,b", true},
		{`=hyperlink("https://example.com";7)`, "7", true},
		{`=HYPERLINK("https://example.com")`, "https://example.com", true},
		{`=HYPERLINK("https://example.com","7"" nail")`, `7" nail`, true},
		{`=HYPERLINK("https://example.com",ROW()-1)`, "1", false},
		{`=HYPERLINK("https://example.com","a")&TEXT(ROW(),"0")`, "a2", false},
	}
	for _, tt := range tests {
		if got := linksTo(tt.formula, tt.key); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.formula, got, tt.want)
		}
	}
}
