// A module of its own, because it needs the driver of every database.
module github.com/goferry/goferry/examples/orders

go 1.26.0

require (
	github.com/goferry/goferry v1.999.0-local
	github.com/goferry/goferry/backends/postgres v1.999.0-local
	github.com/goferry/goferry/backends/sqlite v1.999.0-local
	github.com/jackc/pgx/v5 v5.13.0
	go.mongodb.org/mongo-driver/v2 v2.11.0
	pgregory.net/rapid v1.3.0
)

require (
	github.com/klauspost/compress v1.20.3 // indirect
	github.com/stretchr/testify v1.12.1 // indirect
	github.com/xdg-go/scram v1.4.0 // indirect
	github.com/xdg-go/stringprep v1.0.4 // indirect
	github.com/youmark/pkcs8 v0.0.0-20240726163527-a2c0da244d78 // indirect
	golang.org/x/crypto v0.58.0 // indirect
	golang.org/x/net v0.62.0 // indirect
)

require (
	github.com/dustin/go-humanize v1.1.0 // indirect
	github.com/goferry/goferry/backends/mongodb v1.999.0-local
	github.com/google/uuid v1.6.0 // indirect
	github.com/jackc/pgpassfile v1.0.0 // indirect
	github.com/jackc/pgservicefile v0.0.0-20240606120523-5a60cdf6a761 // indirect
	github.com/jackc/puddle/v2 v2.2.3 // indirect
	github.com/mattn/go-isatty v0.0.24 // indirect
	github.com/ncruces/go-strftime v1.1.0 // indirect
	github.com/remyoudompheng/bigfft v0.0.0-20230129092748-24d4a6f8daec // indirect
	golang.org/x/sync v0.25.0 // indirect
	golang.org/x/sys v0.49.0 // indirect
	golang.org/x/text v0.43.0 // indirect
	modernc.org/libc v1.80.1 // indirect
	modernc.org/mathutil v1.7.1 // indirect
	modernc.org/memory v1.12.1 // indirect
	modernc.org/sqlite v1.62.0 // indirect
)

replace (
	github.com/goferry/goferry => ../..
	github.com/goferry/goferry/backends/postgres => ../../backends/postgres
	github.com/goferry/goferry/backends/sqlite => ../../backends/sqlite
)

replace github.com/goferry/goferry/backends/mongodb => ../../backends/mongodb
