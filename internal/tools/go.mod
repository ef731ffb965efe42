// Tools of the repository, in a module of their own so that nobody who imports goferry sees their dependencies.
module github.com/goferry/goferry/internal/tools

go 1.26.0

tool (
	github.com/polyfloyd/go-errorlint
	github.com/tetafro/godot/cmd/godot
	honnef.co/go/tools/cmd/staticcheck
)

require (
	github.com/goferry/goferry v1.999.0-local
	golang.org/x/exp v0.0.0-20251219203646-944ab1f22d93
	golang.org/x/mod v0.42.0
	golang.org/x/tools v0.52.0
)

require (
	github.com/BurntSushi/toml v1.4.1-0.20240526193622-a339e1f7089c // indirect
	github.com/polyfloyd/go-errorlint v1.8.0 // indirect
	github.com/tetafro/godot v1.5.6 // indirect
	go.yaml.in/yaml/v3 v3.0.4 // indirect
	golang.org/x/exp/typeparams v0.0.0-20231108232855-2478ac86f678 // indirect
	golang.org/x/sync v0.25.0 // indirect
	honnef.co/go/tools v0.8.2 // indirect
)

replace github.com/goferry/goferry => ../..
