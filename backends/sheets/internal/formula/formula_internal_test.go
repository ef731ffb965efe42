package formula

import (
	"slices"
	"testing"
)

func TestTotalsAreToldFromRecords(t *testing.T) {
	t.Parallel()
	tests := map[string]bool{ // The formula is in C5.
		"=SUM(C2:C4)":                 true,
		"= sum( $c$2 : $c$4 )":        true,
		"=SUM(C6:C)":                  true,
		"=SUBTOTAL(9;C2:C4)":          true,
		"=ROUND(AVERAGE(C2:C4),2)":    true,
		`=SUMIF(B2:B4,"A5",C2:C4)`:    true,
		"=SUM(C2,C4)":                 true,
		"=C2+C3+C4":                   true,
		"=COUNTA(C2:C4)":              true,
		"=MAX(C2:C4)":                 true,
		"=SUM(Table1[Unit price])":    false,
		"=SUM(Table1[C2],Table1[C3])": false,
		"=SUM(D5:F5)":                 false,
		"=SUM(B$2:B5)":                false,
		"=SUM(B2:B4)":                 false,
		"=C4+B5":                      false,
		"=SUM(C4,1)":                  false,
		"=B5-SUM(C$2:C4)":             false,
		"=SUM(B$2:B5)-SUM(C$2:C4)":    false,
		"=MAX(C$2:C4)+1":              false,
		"=SUM(März!C2:C4)":            false,
		"=SUM('Last year'!$C$2:C4)":   false,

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
		if got := TotalsColumn(formula, "Stock", 5, 2); got != want {
			t.Errorf("%s: got %v, want %v", formula, got, want)
		}
	}
}

func TestTotalsOfTheOwnTableAreToldFromRecords(t *testing.T) {
	t.Parallel()
	tests := map[string]bool{ // The formula is in row 5, in the column "Unit price" of the table "Price list".
		"=SUM(Price_list[Unit price])":                        true,
		"= round( sum( price_list[unit price] ); 2 )":         true,
		`=SUMIF(Price_list[kind],"a",Price_list[Unit price])`: true,
		"=SUMIF(Price_list[kind],A5,Price_list[Unit price])":  true,
		"=SUM(Price_list[[#DATA],[Unit price]])":              true,
		"=SUMPRODUCT(Price_list[count],Price_list[Q5])":       true,
		"=COUNTA(Price_list[Size (cm)])":                      true,
		"=SUMIF(Price_list[kind],Lists!A5,Price_list[count])": true,

		"=SUM(Orders[Unit price])":                             false,
		"=SUM(Old_price_list[Unit price])":                     false,
		"=SUM(Pricelist[Unit price])":                          false,
		"=SUMIF(Price_list[kind],A5,Price_list[count])":        false,
		"=SUMIF(Orders[id],Price_list[id],Orders[Unit price])": false,
		"=Price_list[count]/SUM(Price_list[count])":            false,
		"=INDEX(Price_list[Unit price],1)":                     false,
		`=SUM(B2:B3)&"Price_list[Unit price]"`:                 false,
	}
	for formula, want := range tests {
		if got := TotalsTable(formula, []string{"Price list"}, 5, "Unit price"); got != want {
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

func TestKeyFormulasThatMoveWithTheirRow(t *testing.T) {
	t.Parallel()
	tests := map[string][]int{ // The formula is in row 2. nil means that its result may change.
		`=H2&"-"&I2`:                      {7, 8},
		`= lower( $aa2 )`:                 {26},
		`=TEXTJOIN("-",TRUE,B2:D2)`:       {1, 2, 3},
		`=TEXT(B2,"hh:mm")&"ROW(A1)"`:     {1},
		`=Stock!B2&'Stock'!C2`:            {1, 2},
		`='My settings'!$A$1&B2`:          {1},
		`=VLOOKUP(B2,Lists!A:B,2,0)`:      {1},
		`=HYPERLINK("https://x/"&B2,C2)`:  {1, 2},
		`=INDEX(L!B:B,MATCH(B2,L!A:A,0))`: {1},
		`="007"`:                          {},

		`=$K$1&B2`:                     nil,
		`=K$2&B2`:                      nil,
		`=Stock!$K$1&B2`:               nil,
		`=VLOOKUP(B2,$K$2:$L$9,2,0)`:   nil,
		`=VLOOKUP(B2,'Stock'!K:L,2,0)`: nil,
		`=A1+1`:                        nil,
		`=B2&B22`:                      nil,
		`=B2&ROW(B2)`:                  nil,
		`=B2&SUM(C$2:C2)`:              nil,
		`=B2&SUM($C$2:$C2)`:            nil,
		`=B2&SUM(C2:C)`:                nil,
		`=B2&SUM(C2:C3)`:               nil,
		`=B2&MAX(C:C)`:                 nil,
		`=MATCH(B2,$B$2:$B$9,0)`:       nil,
		`=B2&MAX(Form[n])`:             nil,
		`=B2&COUNTA(Form!A:A)`:         nil,
		`=OFFSET(A2,-1,0)+1`:           nil,
		`=B2&Form!A2`:                  nil,
		`=B2&TODAY()`:                  nil,
		`=B2&RANDBETWEEN(1,9)`:         nil,
		`=UNIQUE(Form!A2:A)`:           nil,
		`=NEWID()`:                     nil,
	}
	for formula, want := range tests {
		got, movable := inputsInRow(formula, "Stock", 2)
		if movable != (want != nil) || movable && !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v, want %v", formula, got, movable, want)
		}
	}
}
