package bucket

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

const trafficSeconds = 10

// The assumed prices of a million requests, in dollars. A listing costs as much as a PUT.
const (
	priceOfGets = 0.40
	priceOfPuts = 5
)

// traffic is a load of inputs for random keys.
type traffic struct {
	processes, keys int
	faults          fakebucket.Faults

	// Either perSecond inputs arrive at random times and processes, or so many workers are spread over the processes,
	// and submit again as soon as a call returns.
	perSecond float64
	workers   int
}

func (t traffic) measure(r round, bucket *remote) (sample load.Sample, err error) {
	err = r.withProcesses(bucket, t.processes, func(processes []process) error {
		bucket.SetFaults(t.faults)
		results := newTally(time.Duration(r.scaled(trafficSeconds)) * time.Second)
		t.offer(r.Seed, processes, results)

		sample = results.sample()
		addRequests(sample.Counts, bucket, len(results.waits))

		bucket.SetFaults(fakebucket.Faults{})
		return results.check(processes[0])
	})
	return sample, err
}

// offer makes calls until the end of results, and waits for them.
func (t traffic) offer(seed uint64, processes []process, results *tally) {
	var calling sync.WaitGroup
	defer calling.Wait()

	for worker := range t.workers {
		calling.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(2+worker)))
			for time.Now().Before(results.end) {
				results.call(processes[worker%len(processes)], t.draw(random))
			}
		})
	}

	random := rand.New(rand.NewPCG(seed, 1)) // The fake has the stream 0.
	for t.perSecond > 0 && time.Now().Before(results.end) {
		via := processes[random.IntN(len(processes))]
		input := t.draw(random)
		calling.Go(func() { results.call(via, input) })

		time.Sleep(time.Duration(random.ExpFloat64() / t.perSecond * float64(time.Second)))
	}
}

func (t traffic) draw(random *rand.Rand) deposit {
	return deposit{Key: strconv.Itoa(random.IntN(t.keys)), ID: fmt.Sprintf("%016x", random.Uint64())}
}

// addRequests adds what each of the answered inputs has cost. Only the price includes the sweepers' listings.
func addRequests(figures map[string]float64, bucket *remote, answered int) {
	inputs := float64(max(answered, 1))
	all := bucket.TakeCounts()

	figures[getsPerInput] = float64(bucket.gets.Load()) / inputs
	figures[putsPerInput] = float64(bucket.puts.Load()) / inputs
	figures[pricePerMillion] = (priceOfGets*float64(all.Get) + priceOfPuts*float64(all.Put+all.List)) / inputs
}
