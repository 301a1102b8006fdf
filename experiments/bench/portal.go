// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

const (
	portalAccounts = 256
	firstSender    = 10_000 // above the accounts of "portal genesis new"
	senderBalance  = 1_000_000_000
)

// portalGoodput measures transfers through a portal, on Chain with synced logs. The portal answers when a transaction
// is certified and visible.
func portalGoodput(ctx context.Context, p program, window time.Duration) (_ *Value, err error) {
	if p.dir, err = os.MkdirTemp(p.dir, "edgebft-bench-"); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(p.dir)) }()
	if _, err := p.run(ctx, "portal genesis new shop"); err != nil {
		return nil, err
	}
	wallets, err := addSenders(filepath.Join(p.dir, "shop", "genesis.yaml"))
	if err != nil {
		return nil, err
	}
	if _, err := p.run(ctx, "cluster init --protocol chain --genesis shop/genesis.yaml --keys shop/keys"); err != nil {
		return nil, err
	}
	defer func() {
		_, failure := p.run(context.WithoutCancel(ctx), "cluster down")
		err = errors.Join(err, failure)
	}()
	if _, err := p.run(ctx, "cluster up"); err != nil {
		return nil, err
	}
	url, stop, err := startPortal(ctx, p)
	if err != nil {
		return nil, err
	}
	defer stop()
	rate, err := sendTransfers(ctx, url, wallets, window)
	return &Value{Value: rate, CPU: math.NaN()}, err
}

// addSenders adds funded accounts to a genesis file.
func addSenders(path string) ([]*market.Wallet, error) {
	f, err := founding.Read(path)
	if err != nil {
		return nil, err
	}
	var wallets []*market.Wallet
	for id := int64(firstSender); id < firstSender+portalAccounts; id++ {
		seed, err := founders.NewSeed()
		if err != nil {
			return nil, err
		}
		f.Accounts = append(f.Accounts,
			founding.Account{Account: id, Name: fmt.Sprint("sender-", id), Key: seed.Public(), Balance: senderBalance})
		wallets = append(wallets,
			&market.Wallet{Scheme: auth.RealApp(), Chain: uint32(f.Chain), Account: uint64(id), Seed: seed})
	}
	data, err := f.Encode()
	if err != nil {
		return nil, err
	}
	return wallets, os.WriteFile(path, data, 0o600)
}

// startPortal returns when a portal without effective rate limits accepts requests.
func startPortal(ctx context.Context, p program) (url string, stop func(), err error) {
	var stderr bytes.Buffer
	cmd := p.command(ctx, "portal serve --listen 127.0.0.1:0 --mqtt= --reads 1e6 --writes 1e6 --log error")
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return "", nil, err
	}
	stop = func() { _, _ = cmd.Process.Kill(), cmd.Wait() } // its files are discarded
	if _, err := fmt.Fscanln(stdout, &url); err != nil {
		stop()
		return "", nil, fmt.Errorf("the portal did not start: %w: %s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	return url, stop, nil
}

// sendTransfers runs a closed loop for each wallet, and returns the transfers per second after a warm-up.
func sendTransfers(ctx context.Context, url string, wallets []*market.Wallet, window time.Duration) (float64, error) {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: len(wallets)}, Timeout: time.Minute}
	defer client.CloseIdleConnections()
	start := time.Now().Add(min(window, warmup))
	var committed atomic.Int64
	senders, ctx := errgroup.WithContext(ctx)
	for _, wallet := range wallets {
		senders.Go(func() error {
			for {
				if err := sendTransfer(ctx, client, url, wallet); err != nil {
					return err
				}
				if elapsed := time.Since(start); elapsed >= window {
					return nil
				} else if elapsed >= 0 {
					committed.Add(1)
				}
			}
		})
	}
	err := senders.Wait()
	return float64(committed.Load()) / window.Seconds(), err
}

func sendTransfer(ctx context.Context, client *http.Client, url string, wallet *market.Wallet) error {
	tx, err := wallet.Tx(&market.Transfer{To: 1, Amount: 1})
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/v1/transactions", bytes.NewReader(tx))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/octet-stream")
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("the portal rejected a transfer with status %d: %s", response.StatusCode, body)
	}
	return err
}
