// SPDX-License-Identifier: Apache-2.0

// Package client is the Go client for a marketplace portal.
//
//	c := client.New("http://127.0.0.1:8080")
//	alice, err := c.Account(ctx, seed)
//	receipt, err := alice.Send(ctx, &market.Transfer{To: 13, Amount: 250})
//
// Transactions are signed locally, so private keys never leave the process. Send retries until the transaction is in a
// certified block; retries never execute it twice. [Client.Events] streams ledger events. Checker verifies records
// against the validators' signatures, without trusting the portal. Channel buys single readings with off-ledger
// promises.
package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/warn"
)

// Client talks to the portals of one marketplace.
type Client struct {
	selector *portalSelector
	http     *http.Client
}

// New returns a client of the portal at a URL such as http://127.0.0.1:8080. Given several URLs separated by commas,
// the client starts with the first, and switches to another when its portal is down, hangs, lags behind the ledger or
// confirms no transactions. With several URLs, the client also verifies records and outcomes against the validators'
// certificates, so that one correct portal suffices. docs/marketplace/outages.md lists the exceptions.
//
// The client uses [http.DefaultTransport], which keeps connections open and honours the proxy variables.
func New(url string) *Client {
	return &Client{selector: newPortalSelector(url), http: &http.Client{}}
}

// Problem is an error response from a portal.
type Problem struct {
	Title, Detail string
	Status        int
	// Code is the marketplace result code, if the ledger rejected the transaction.
	Code int
	// NextNonce is the sender's next nonce, if the ledger rejected the transaction.
	NextNonce uint64 `json:",string"`
	// Retry is the delay before the next attempt, if the request can be retried.
	Retry time.Duration `json:"-"`

	proof *proof // proof that the record is absent
}

func (p *Problem) Error() string { return p.Detail }

// maxResponseSize is the maximum number of bytes read from a response.
const maxResponseSize = 64 << 20

// staleWarningAge is the age of a portal's state above which commands warn.
const staleWarningAge = 10 * time.Second

// ageFromHeader returns the duration in the named response header, or 0 if the header is missing.
func ageFromHeader(h http.Header, name string) time.Duration {
	age, _ := time.ParseDuration(h.Get(name) + "ms")
	return age
}

// Get fetches a path such as /v1/devices?class=1 and decodes the response with encoding/json. The API encodes 64-bit
// numbers as strings (json:",string").
func (c *Client) Get(ctx context.Context, path string, into any) error {
	l, err := c.provedLedger(ctx)
	if err != nil {
		return err
	}
	if l != nil {
		body, err := c.getVerified(ctx, l, path)
		if hasStatus(err, http.StatusServiceUnavailable) {
			c.checkPortal(ctx, probeInterval) // the ledger may have been restored from a backup
		}
		if err != nil {
			return err
		}
		if body != nil {
			return json.Unmarshal(body, into)
		}
	}
	_, err = c.do(ctx, http.MethodGet, path, nil, into)
	return err
}

// do sends a request. It returns a *Problem for a status of 400 or above.
func (c *Client) do(ctx context.Context, method, path string, body []byte, into any) (status int, err error) {
	return c.send(ctx, method, path, "application/octet-stream", body, into)
}

func (c *Client) send(ctx context.Context, method, path, contentType string, body []byte, into any) (status int, err error) {
	header := make(http.Header)
	if body != nil {
		header.Set("Content-Type", contentType)
	}
	a, err := c.roundTrip(ctx, method, path, header, body)
	if err != nil {
		return 0, err
	}
	defer a.Body.Close()
	if age := max(ageFromHeader(a.Header, "Edgebft-Age-Ms"), ageFromHeader(a.Header, "Edgebft-Proved-Age-Ms")); age > staleWarningAge {
		warn.Printf(ctx, "the portal's data is %v old: its uplink is down or slow, or ledger time has stopped "+
			"(see edgebft portal clock --help)", age.Round(time.Second))
	}
	data, err := io.ReadAll(io.LimitReader(a.Body, maxResponseSize))
	if err != nil {
		return 0, err
	}
	if a.StatusCode < http.StatusBadRequest {
		err := json.Unmarshal(data, into)
		if errors.As(err, new(*json.SyntaxError)) {
			err = fmt.Errorf("%s returned %.60q, which is not a portal response: check the address (%w)", c.URL(), data, err)
		}
		return a.StatusCode, err
	}
	p := &Problem{Status: a.StatusCode}
	var extra struct{ Proof *proof }
	if err := errors.Join(json.Unmarshal(data, p), json.Unmarshal(data, &extra)); err != nil {
		if strings.Contains(string(data), "HTTP request to an HTTPS server") { // net/http's reply to plaintext
			return a.StatusCode, fmt.Errorf("%s requires TLS: begin the address with https://", c.URL())
		}
		return a.StatusCode, fmt.Errorf("%s answered %s, which is not a portal response: check the address", c.URL(), a.Status)
	}
	p.proof = extra.Proof
	p.setRetry(a.Header)
	return a.StatusCode, p
}

// setRetry sets p.Retry from the header Retry-After, if the response has one.
func (p *Problem) setRetry(h http.Header) {
	if s, err := time.ParseDuration(h.Get("Retry-After") + "s"); err == nil {
		p.Retry = s
	}
}

// Status is the current status of the marketplace.
type Status struct {
	Chain   uint32
	Genesis string
	Applied uint64 `json:",string"`
	// Time is the ledger time in ms.
	Time uint64 `json:",string"`
}

// Status fetches the status of the marketplace.
func (c *Client) Status(ctx context.Context) (s Status, err error) {
	err = c.Get(ctx, "/v1/status", &s)
	return s, err
}

// asProblem returns the *Problem in an error, or nil.
func asProblem(err error) *Problem {
	if p, ok := errors.AsType[*Problem](err); ok {
		return p
	}
	return nil
}
