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

// byzantine reports whether a process has an adversary.
func (p *proc) byzantine() bool {
	if p.pool != nil {
		return p.pool.spec.Adversary != nil
	}
	return p.spec != nil && p.spec.Adversary != nil
}

// intendedSendRecorder wraps the adversary's Env in runs with a trace sink. It records the message that the protocol
// intends to send, so that the trace can show how the adversary altered it.
type intendedSendRecorder struct {
	protocols.Env // the adversary's Env
	sim           *Sim
}

func (s *Sim) withIntendedSendRecorder(e protocols.Env) protocols.Env {
	if s.cfg.Sink == nil {
		return e
	}
	return &intendedSendRecorder{Env: e, sim: s}
}

func (o *intendedSendRecorder) Send(to protocols.NodeID, m protocols.WireMessage) {
	before := o.sim.trace.intendedMessage
	o.sim.trace.intendedMessage = m
	o.Env.Send(to, m)
	o.sim.trace.intendedMessage = before
}

func (o *intendedSendRecorder) Multicast(to protocols.Group, m protocols.WireMessage) {
	before := o.sim.trace.intendedMessage
	o.sim.trace.intendedMessage = m
	o.Env.Multicast(to, m)
	o.sim.trace.intendedMessage = before
}

func (o *intendedSendRecorder) Sub(label string) protocols.Env {
	return &intendedSendRecorder{Env: o.Env.Sub(label), sim: o.sim}
}

// QueueDelay implements protocols.QueueEnv.
func (o *intendedSendRecorder) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(o.Env, to)
}

// Points implements protocols.PointEnv.
func (o *intendedSendRecorder) Points() *protocols.Points {
	if e, ok := o.Env.(protocols.PointEnv); ok {
		return e.Points()
	}
	return nil
}

// NewState implements protocols.StateEnv.
func (o *intendedSendRecorder) NewState() protocols.State { return protocols.NewState(o.Env) }

// compareWithIntended reports whether a Byzantine node's message differs from the message that its protocol is sending.
// If both have the same type, it also describes the fields that differ.
func (s *Sim) compareWithIntended(m protocols.WireMessage) (bool, string) {
	intended := s.trace.intendedMessage
	if intended == nil || intended.Tag() != m.Tag() {
		return true, ""
	}
	a, errA := intended.MarshalMsg(nil)
	b, errB := m.MarshalMsg(nil)
	if errA != nil || errB != nil || bytes.Equal(a, b) {
		return errA != nil || errB != nil, ""
	}
	return true, describeDifference(reflect.ValueOf(intended), reflect.ValueOf(m))
}

// describeDifference lists the fields in which two messages of the same type differ.
func describeDifference(a, b reflect.Value) string {
	a, b = reflect.Indirect(a), reflect.Indirect(b)
	if a.Type() != b.Type() || a.Kind() != reflect.Struct {
		return ""
	}
	var out []string
	for i := range a.NumField() {
		f := a.Type().Field(i)
		if x, y := a.Field(i), b.Field(i); f.IsExported() && !reflect.DeepEqual(x.Interface(), y.Interface()) {
			out = append(out, fmt.Sprintf("%s %s instead of %s", f.Name, abbreviate(y), abbreviate(x)))
		}
	}
	return strings.Join(out, ", ")
}

// abbreviate formats a value in a few characters.
func abbreviate(v reflect.Value) string {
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
