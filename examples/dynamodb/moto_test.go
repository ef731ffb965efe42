package main

import (
	"bufio"
	"crypto/rand"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
)

var python = flag.String("python", "", "a Python interpreter that has the packages of emulator/requirements.txt")

// motoURL is the endpoint of the emulator that all tests share, or "" if there is none.
var motoURL string

func TestMain(m *testing.M) {
	flag.Parse()
	if *python != "" {
		stop, err := startMoto()
		if err != nil {
			log.Fatal("starting moto: ", err)
		}
		defer stop()
	}
	m.Run()
}

// startMoto sets motoURL. The emulator ends with its standard input, and so also if this process is killed.
func startMoto() (stop func(), err error) {
	cmd := exec.Command(*python, "emulator/serve.py")
	cmd.Stderr = os.Stderr
	// moto imports boto3, which must find no account of the user's.
	cmd.Env = []string{"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	stop = func() {
		_ = stdin.Close()
		_ = cmd.Wait()
	}

	address, _ := bufio.NewReader(stdout).ReadString('\n')
	if !strings.HasPrefix(address, "http://127.0.0.1:") {
		stop()
		return nil, fmt.Errorf("it printed %q, want its address", address)
	}
	motoURL = strings.TrimSpace(address)
	return stop, nil
}

// newName returns the name of a table that does not exist. It skips the test if there is no emulator.
func newName(t *testing.T) string {
	t.Helper()
	if motoURL == "" {
		t.Skip("this test needs the emulator moto: name a Python that has it with -python, as main.go shows")
	}
	return "ledger-" + rand.Text()
}

// openAt opens a table as the example does, with static credentials. endpoint is that of moto or of a proxy for it.
func openAt(endpoint, name string) *table {
	return open(settings{
		endpoint: endpoint, region: "us-east-1", table: name,
		credentials: aws.Credentials{AccessKeyID: "test", SecretAccessKey: "test"},
	})
}

// newTable returns an empty table on moto.
func newTable(t *testing.T) *table {
	t.Helper()
	ledger := openAt(motoURL, newName(t))
	must(t, ledger.create(t.Context()))
	return ledger
}
