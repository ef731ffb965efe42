// Failover starts a sharded MongoDB cluster and two wallet instances, kills a shard's primary during
// transfers, and verifies every balance. It needs mongod and mongos on the PATH.
//
//	go -C examples/service/wallet run ./failover
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/goferry/goferry/backends/mongodb/mongotest"
)

func main() {
	log.SetFlags(log.Ltime)
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "wallet-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	build := exec.CommandContext(ctx, "go", "build", "-o", dir, "github.com/goferry/goferry/examples/service/wallet")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the wallet: %w\n%s", err, out)
	}

	log.Print("starting 2 shards of 3 servers, a config server and a router")
	cluster, err := mongotest.Start(ctx, mongotest.Config{Shards: 2, Members: 3})
	if err != nil {
		return err
	}
	defer cluster.Close()
	var b bank
	for i := range b.instances {
		cmd := exec.CommandContext(ctx, filepath.Join(dir, "wallet"), "-listen", "127.0.0.1:0", "-store", cluster.URI("wallets"))
		cmd.Stderr = os.Stderr
		out, err := cmd.StdoutPipe()
		if err := errors.Join(err, cmd.Start()); err != nil {
			return err
		}
		defer cmd.Wait()
		defer cmd.Process.Kill()
		if _, err := fmt.Fscanf(out, "listening on %s\n", &b.instances[i]); err != nil {
			return fmt.Errorf("start a wallet instance: %w", err)
		}
		log.Print("wallet instance on ", b.instances[i])
	}
	return demonstrate(ctx, cluster, &b)
}

func demonstrate(ctx context.Context, cluster *mongotest.Cluster, b *bank) error {
	if err := b.fund(ctx); err != nil {
		return err
	}
	err := b.transfer(ctx, func() error {
		primary, err := cluster.Primary(ctx, 0)
		if err == nil {
			primary.Kill()
			log.Print("killed the primary of shard 0")
		}
		return err
	})
	if err != nil {
		return err
	}
	log.Printf("%d transfers acknowledged, each sent to both instances", transfers)
	if err := b.verify(ctx); err != nil {
		return err
	}
	log.Printf("all %d balances are correct on both instances", wallets)
	return nil
}
