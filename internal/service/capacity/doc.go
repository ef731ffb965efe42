// Package capacity has only tests. They run services on a store with a fixed capacity and latency, in virtual time,
// to check how commands and deliveries share that store: see internal/service/DESIGN.md#deliveries-under-overload.
//
// Most scenes need seconds of CPU, so they run only with the flag -all, as in make capacity.
package capacity
