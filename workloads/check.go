// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"fmt"
	"sort"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/gateway"
	"github.com/edgebft/edgebft/workloads/kv"
	"github.com/edgebft/edgebft/workloads/ladder"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/micro"
	"github.com/edgebft/edgebft/workloads/mix"
)

// Error reports an invalid field of a Spec.
type Error struct {
	// Key is the field's name in a scenario, such as keys, mix or timeout, or client_hosts for the client processes.
	Key string
	Err error
}

func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

func fieldError(key, format string, args ...any) error {
	return &Error{Key: key, Err: fmt.Errorf(format, args...)}
}

// Check validates the Spec. Errors about a single field are of type *Error.
func (s *Spec) Check() error {
	a, err := s.application()
	if err != nil {
		return err
	}
	if err := s.checkMix(a); err != nil {
		return err
	}
	if _, err := protocols.ResolveOptions(a.Options, s.Options); err != nil {
		return fieldError("options", "workload %s: %w", s.App, err)
	}
	for _, size := range []struct {
		key   string
		bytes int
	}{{"request_bytes", s.RequestBytes}, {"reply_bytes", s.ReplyBytes}} {
		if s.App != "micro" && size.bytes != 0 {
			return fieldError(size.key, "workload %s: operation sizes are not configurable; remove request_bytes and reply_bytes, which apply only to micro", s.App)
		}
	}
	maxKeys := map[string]int{"kv": kv.MaxKeys}[s.App]
	if a.Ledger {
		maxKeys = mix.MaxDevices
	} else if s.App == "w11" {
		maxKeys = ladder.MaxKeys
	}
	if maxKeys > 0 && (s.Keys < 1 || s.Keys > maxKeys) {
		return fieldError("keys", "workload %s: %d keys; allowed is 1 to %d", s.App, s.Keys, maxKeys)
	}
	if s.Zipf > arrival.MaxTheta {
		return fieldError("zipf", "workload %s: zipf exponent %v; allowed is 0 to %v", s.App, s.Zipf, arrival.MaxTheta)
	}
	if s.RequestBytes < 0 || s.RequestBytes > protocols.MaxOperation {
		return fieldError("request_bytes", "workload micro: request of %d bytes; allowed is 0 to %d", s.RequestBytes, protocols.MaxOperation)
	}
	if err := (micro.Config{ReplyBytes: s.ReplyBytes}).Check(); err != nil {
		return fieldError("reply_bytes", "workload micro: %w", err)
	}
	if err := s.checkGateways(a); err != nil {
		return fieldError("gateways", "%w", err)
	}
	if s.Arrivals.Kind == arrival.Timetable {
		if s.Own != nil || marketMixes[s.App].Classes == nil {
			return fieldError("arrivals", "workload %s has no timetable; only charging, supply-chain, energy and city have one", s.App)
		}
		if s.Queue != 0 {
			return fmt.Errorf("a timetable bounds its own backlog; remove queue")
		}
	}
	if s.Trace != nil {
		if err := s.checkTrace(a); err != nil {
			return err
		}
	}
	return s.checkLoadKind()
}

// checkGateways rejects settings that gateways do not support.
func (s *Spec) checkGateways(a *App) error {
	g := &s.Gateways
	if err := g.Check(); err != nil || g.Count == 0 {
		return err
	}
	switch maxResult := protocols.MaxOperation / g.Batch; {
	case g.Portals && (!a.Ledger || s.Own != nil):
		return fmt.Errorf("portals serve only the marketplace, not %s; write app: market, or mode: transparent", s.App)
	case g.Anchored && s.App != "micro":
		return fmt.Errorf("anchored readings are not executed, which %s needs; write mode: transparent, or app: micro", s.App)
	case s.ReplyBytes > maxResult-gateway.Overhead:
		return fmt.Errorf("the results of %d transactions share one reply of at most %d bytes, so each is limited to %d bytes, got %d; lower batch or reply_bytes", g.Batch, protocols.MaxOperation, maxResult-gateway.Overhead, s.ReplyBytes)
	case s.RequestBytes > gateway.MaxBytes-gateway.Overhead:
		return fmt.Errorf("a device request is limited to %d bytes, got %d", gateway.MaxBytes-gateway.Overhead, s.RequestBytes)
	case s.Outstanding > 1:
		return fmt.Errorf("a device allows one outstanding operation, got %d", s.Outstanding)
	}
	return nil
}

func (s *Spec) checkLoadKind() error {
	switch s.Kind {
	case Open:
		if s.Think != 0 || s.ThinkExponential || s.Ramp != 0 || len(s.Phases) > 0 {
			return fmt.Errorf("an open workload has no think time, no ramp and no phases; leave them out or make it closed")
		}
		if s.Trace != nil && s.Arrivals.Kind != "" {
			return fieldError("arrivals", "a trace defines the request times; remove arrivals and rate")
		}
	case Closed:
		if s.Trace != nil {
			return fieldError("trace", "a trace is replayed in an open loop; set kind: open, or omit kind")
		}
		if s.Arrivals.Kind != "" || s.Queue != 0 {
			return fmt.Errorf("a closed workload has no arrivals and no queue; leave them out or make it open")
		}
	default:
		return fmt.Errorf("unknown kind of workload %q%s", s.Kind, protocols.Suggest(s.Kind, []string{Open, Closed}))
	}
	for _, d := range []struct {
		key string
		v   time.Duration
	}{{"timeout", s.Timeout}, {"think", s.Think}} {
		if d.v < 0 || d.v > load.MaxTimeout {
			return fieldError(d.key, "%s is %v; allowed is 0s to %v", d.key, d.v, load.MaxTimeout)
		}
	}
	if s.Kind == Open && s.Trace == nil {
		if err := s.Arrivals.Check(); err != nil {
			return fieldError("arrivals", "%w", err)
		}
	}
	for i, p := range s.Phases {
		if p.From < 0 || i > 0 && p.From <= s.Phases[i-1].From {
			return fieldError("phases", "phase %d begins at %v; phases must be in ascending order, and times count from the start of the load", i, p.From)
		}
	}
	if s.Trace != nil {
		return nil
	}
	_, err := s.newLoad(func(protocols.LoadEnv, int) load.Generator { return nil }, 0, max(s.Outstanding, 1), 0, []int{1}, nil)
	return err
}

// CheckFor is like Check, and also validates the limits that depend on the number of clients per process and on the
// protocol's limit of outstanding operations per client. It does not build the workload.
func (s *Spec) CheckFor(clients []int, outstanding int) error {
	if err := s.Check(); err != nil {
		return err
	}
	if s.Kind == Open && s.Trace == nil {
		for i := range clients {
			if err := s.Arrivals.Share(i, len(clients)).Check(); err != nil {
				return fieldError("client_hosts", "the arrivals cannot be divided among %d client processes: %w; use fewer", len(clients), err)
			}
		}
	}
	total := 0
	for _, n := range clients {
		total += n
	}
	if s.Trace != nil {
		for i := range s.Trace.Events {
			if e := &s.Trace.Events[i]; e.Client >= total {
				return fieldError("trace", "%w", s.Trace.Errorf(e, "client %d is out of range for %d clients, numbered from 0; raise clients", e.Client, total))
			}
		}
	}
	for i, p := range s.Phases {
		if p.Clients < 0 || p.Clients > total {
			return fieldError("phases", "phase %d has %d active clients, but the workload has only %d", i, p.Clients, total)
		}
	}
	app, err := s.application()
	if err != nil || !app.Ledger && s.App != "w11" {
		return err
	}
	if s.App == "w11" {
		o, err := protocols.ResolveOptions(app.Options, s.Options)
		if err != nil {
			return err
		}
		if s.Kind == Closed || s.Outstanding > 0 {
			outstanding = s.Outstanding
		}
		c := s.ladderConfig(clients, max(outstanding, 1), o)
		if err := c.Check(); err != nil {
			return fieldError("options", "workload w11: %w", err)
		}
		return nil
	}
	if len(clients) > mix.ShardLimit {
		return fieldError("client_hosts", "workload %s: %d client processes; allowed is 1 to %d", s.App, len(clients), mix.ShardLimit)
	}
	o, err := protocols.ResolveOptions(app.Options, s.Options)
	if err != nil {
		return err
	}
	if s.Kind == Closed || s.Outstanding > 0 {
		outstanding = s.Outstanding
	}
	cfg, err := s.mixConfig(app, clients, max(outstanding, 1), o)
	if err != nil {
		return fieldError("options", "%w", err)
	}
	if err := cfg.Check(); err != nil {
		return fieldError("options", "workload %s: %w", s.App, err)
	}
	return nil
}

func (s *Spec) checkMix(a *App) error {
	names := make([]string, 0, len(s.Mix))
	for name := range s.Mix {
		names = append(names, name)
	}
	sort.Strings(names)
	sum := 0
	for _, name := range names {
		known := false
		for _, w := range a.Weights {
			known = known || w == name
		}
		if !known {
			return fieldError("mix."+name, "workload %s: unknown mix entry %q%s", a.Name, name, protocols.Suggest(name, a.Weights))
		}
		if w := s.Mix[name]; w < 0 || w > 1_000_000 {
			return fieldError("mix."+name, "workload %s: weight of %s is %d; allowed is 0 to 1000000", a.Name, name, w)
		}
		sum += s.Mix[name]
	}
	if len(names) > 0 && sum == 0 {
		return fieldError("mix", "workload %s: all weights are 0; give one of %s", a.Name, strings.Join(a.Weights, ", "))
	}
	return nil
}
