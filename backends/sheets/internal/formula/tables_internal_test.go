package formula

import "testing"

func TestATableIsKnownInAnyScriptAndCase(t *testing.T) {
	t.Parallel()
	tests := []struct {
		table, written string
		want           bool
	}{
		{"Satışlar", "Satışlar", true},
		{"Satışlar", "SATIŞLAR", true},
		{"İşler", "işler", true},
		{"Größe", "GRÖẞE", true},
		{"Πωλήσεις", "ΠΩΛΉΣΕΙΣ", true},
		{"Продажи 2026", "продажи_2026", true},
		{"बिक्री", "बिक्री", true},
		{"ค่าใช้จ่าย", "ค่าใช้จ่าย", true},
		{"هزینه\u200cها", "هزینه\u200cها", true},
		{"売上・経費", "売上・経費", true},
		{"Cafe\u0301", "cafe\u0301", true},
		{"Sales 💰", "Sales_💰", true},
		{"Sales.EU", "Sales.EU", true},
		{"Sales.EU", "Sales_EU", true},

		{"Satışlar", "Alışlar", false},
		{"माल", "मेल", false},
		{"Sales 💰", "Sales_📦", false},
		{"EU", "Sales.EU", false},
		{"Q11", "Q_1", false},
	}
	for _, tt := range tests {
		if got := TotalsTable("=SUM("+tt.written+"[v])", []string{tt.table}, 5, "v"); got != tt.want {
			t.Errorf("%s in the table %s: got %v, want %v", tt.written, tt.table, got, tt.want)
		}
	}
}

func TestShortTableReferencesAreToldFromRecords(t *testing.T) {
	t.Parallel()
	tests := map[string]bool{ // The formula is in row 5, in the column "İlk fiyat" of the table "Satışlar".
		"=SUBTOTAL(109,[İlk fiyat])":       true,
		"= subtotal( 109; [ilk fiyat] )":   true,
		"=ROUND(AVERAGE([İlk fiyat]),2)":   true,
		"=MAX([İlk fiyat])":                true,
		"=SUM([[#Data],[İlk fiyat]])":      true,
		"=SUMPRODUCT([İlk fiyat],[Q5])":    true,
		`=SUMIF([kind],"a",[İlk fiyat])`:   true,
		"=SUM([İlk fiyat])-SUM(Orders[v])": true,
		"=SUM(Stock!Satışlar[İlk fiyat])":  true,

		"=[count]*[cost]":                               false,
		"=[count]/SUM([count])":                         false,
		"=COUNTIF([kind],[kind])":                       false,
		"=SUM([@net],[@tax])":                           false,
		"=SUM(Satışlar[@net],Satışlar[@tax])":           false,
		"=SUM(Satışlar[[#This Row],[net]:[tax]])":       false,
		"=SUMIF(Satışlar[kind],[@kind],Satışlar[cost])": false,
		"=SUMIF(Orders[id],[id],Orders[İlk fiyat])":     false,
		"=SUM(OFFSET([@[İlk fiyat]],-1,0),1)":           false,
		"=SUM(INDEX([İlk fiyat],ROW()-2),B5)":           false,
		"=SUM('Old [İlk fiyat]'!A1:A3)":                 false,
	}
	for formula, want := range tests {
		if got := TotalsTable(formula, []string{"Satışlar"}, 5, "İlk fiyat"); got != want {
			t.Errorf("%s: got %v, want %v", formula, got, want)
		}
	}

	if !TotalsTable("=SUM(Posts[@mentions])", []string{"Posts"}, 5, "@mentions") {
		t.Error("got a record, want the total of a column whose header begins with @")
	}
}
