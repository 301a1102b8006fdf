// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// byzantine says whether a process has an adversary.
func (p *proc) byzantine() bool {
	if p.pool != nil {
		return p.pool.spec.Adversary != nil
	}
	return p.spec != nil && p.spec.Adversary != nil
}

// overseer stands between the protocol of a Byzantine node and its adversary while a trace is
// written: it notes what the protocol asked for, so that the trace can say what left instead.
type overseer struct {
	protocols.Env // the adversary's
	s             *Sim
}

func (s *Sim) oversee(e protocols.Env) protocols.Env {
	if s.cfg.Sink == nil {
		return e
	}
	return &overseer{Env: e, s: s}
}

func (o *overseer) Send(to protocols.NodeID, m protocols.WireMessage) {
	before := o.s.meant
	o.s.meant = m
	o.Env.Send(to, m)
	o.s.meant = before
}

func (o *overseer) Multicast(to protocols.Group, m protocols.WireMessage) {
	before := o.s.meant
	o.s.meant = m
	o.Env.Multicast(to, m)
	o.s.meant = before
}

func (o *overseer) Sub(label string) protocols.Env { return &overseer{Env: o.Env.Sub(label), s: o.s} }

// QueueDelay implements protocols.QueueEnv.
func (o *overseer) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(o.Env, to)
}

// Points implements protocols.PointEnv.
func (o *overseer) Points() *protocols.Points {
	if e, ok := o.Env.(protocols.PointEnv); ok {
		return e.Points()
	}
	return nil
}

// NewState implements protocols.StateEnv.
func (o *overseer) NewState() protocols.State { return protocols.NewState(o.Env) }

// altered compares a message of a Byzantine node with what its protocol sends at this moment,
// and names the fields that differ if both are of one type.
func (s *Sim) altered(m protocols.WireMessage) (bool, string) {
	meant := s.meant
	if meant == nil || meant.Tag() != m.Tag() {
		return true, ""
	}
	a, errA := meant.MarshalMsg(nil)
	b, errB := m.MarshalMsg(nil)
	if errA != nil || errB != nil || bytes.Equal(a, b) {
		return errA != nil || errB != nil, ""
	}
	return true, difference(reflect.ValueOf(meant), reflect.ValueOf(m))
}

// difference lists the fields of two messages of one type that differ.
func difference(a, b reflect.Value) string {
	a, b = reflect.Indirect(a), reflect.Indirect(b)
	if a.Type() != b.Type() || a.Kind() != reflect.Struct {
		return ""
	}
	var out []string
	for i := range a.NumField() {
		f := a.Type().Field(i)
		if x, y := a.Field(i), b.Field(i); f.IsExported() && !reflect.DeepEqual(x.Interface(), y.Interface()) {
			out = append(out, fmt.Sprintf("%s %s instead of %s", f.Name, brief(y), brief(x)))
		}
	}
	return strings.Join(out, ", ")
}

// brief writes a value in a few characters.
func brief(v reflect.Value) string {
	switch v.Kind() {
	case reflect.Array, reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			b := make([]byte, min(v.Len(), 4))
			for i := range b {
				b[i] = byte(v.Index(i).Uint())
			}
			return fmt.Sprintf("%x", b)
		}
		return fmt.Sprintf("%d entries", v.Len())
	case reflect.Pointer, reflect.Interface, reflect.Struct, reflect.Map:
		return "another " + v.Type().Name()
	}
	return fmt.Sprint(v.Interface())
}
