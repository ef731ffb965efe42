package main

import "strings"

// releases has the commit of each release, oldest first. A commit must pass make api before it is added, because
// the checkout is compared only with the last one.
var releases = []string{
	"38d6b10af63ee01457d8843b51d7c69b198bca14",
	"b655c3ea56381236e0f6e102f4e5f9ae69707a97",
	"c60905908ba96b5a501cd7a68f856ad258dfccff",
	"7778749e0f10d5cdcf4e89901bf68cac92e21cc7",
	"f17d30d011e0607382bc3a142c5e925e13b9f176",
	"c35639574c54524aad270bc1ffc20afe4fa59bbf",
	"6e9a90350ca58f2e45e424a377bffa121b52d335",
	"9764680bfa8f12a80cf97f432915750f98a7a0a6",
	"39af6d8d5ae836b881783fdc1fd6cda252ca585f",
	"00096c9a3023400d642562a60367080b12298bdd",
	"d5a755d61100d6849095f39220f5f1033c76e523",
	"7337d578b92f708c23c61386abe10c6e2772b7c0",
	"defef71edcb106cf09032a6d2b2afc31c31c2bcb",
	"a9de4513a841d227fb1cdbbb4136975ec233da22",
	"5125c02e695fd6d81abbf44c928324c1303975ee",
	"33ba6ee43cd4e9f947c7107af28ca88b1fa0aa8b",
	"655cd33ec0370924810290ddb94fce01af9ae742",
	"94c99d169efd6f295b4a10fd2b37e8f5964c4498",
	"84e683668c92a5a0cfb90767980a9c023afa36f9",
	"b46fbf9f9ab069306d8117201e8d9e1e3404895f",
	"94a0637f0dcc9cc2c26203bec0541b81f11efffe",
	"fe9e2e94a2a422fb06d4dff2b12d8f58e164731b",
}

// redefined has the directories whose examples in 0.1 use a name that 0.2 defines differently. No code can satisfy
// both releases. Do not add to it: deprecate a name instead of changing it.
var redefined = []string{"backends/durable", "sim", "sim/lanes"}

// movedEarly has the internal packages that the stores of 0.1 or 0.2 import, and that had moved by 0.3. Do not add to it.
var movedEarly = []string{"backends/internal/contract", "backends/internal/group", "internal/mishap", "internal/pgserver", "internal/proxy"}

// reworded turns error messages of 0.1 into those of 0.2, which quotes keys. It is applied to
// the expected output of the examples, never to their code.
var reworded = strings.NewReplacer(
	" acc-1: conflict", ` "acc-1": conflict`,
	" k: refused", ` "k": refused`,
	" k: outcome unknown", ` "k": outcome unknown`,
	"ferry: key alice", `ferry: key "alice"`,
	"ferry: key carol", `ferry: key "carol"`,
	"fold: write tea", `fold: write "tea"`,
	"is stored as something else than itself", "would not be read back as it is",
)
