// SPDX-License-Identifier: Apache-2.0

package protocols

// Point is a failpoint: a named place in a node or host where rare but legal behaviour can be triggered, such as
// sending a batch before it is full, not repeating a reply, or firing a timer as early as allowed. The protocol must
// tolerate that behaviour. Only schedule exploration triggers failpoints.
type Point struct {
	// Name has the form "package/behaviour"; the name is an input to the random decision to trigger the failpoint. Doc is
	// a one-line description.
	Name, Doc string
}

// Points decides whether a failpoint triggers. A nil *Points never triggers; TCP hosts and measurement runs use nil.
type Points struct{ shouldTrigger func(p *Point) bool }

// NewPoints creates a node's Points; only hosts call it. The callback is called on each pass through a failpoint and
// reports whether the failpoint triggers. Its result must depend only on the run, the node, the failpoint's name and
// the number of earlier passes through that failpoint, so that failpoints are independent of each other.
func NewPoints(hit func(p *Point) bool) *Points { return &Points{hit} }

// Hit counts a pass through the failpoint and reports whether it triggers.
func (x *Points) Hit(p *Point) bool { return x != nil && x.shouldTrigger(p) }

// PointEnv is implemented by the Envs of hosts that support failpoints.
type PointEnv interface {
	// Points returns the node's failpoints, or nil if all are off.
	Points() *Points
}

// PointsOf returns the failpoints of a node; call it in the node's Start. It returns nil for an Env that an adversary
// decorates.
func PointsOf(env Env) *Points {
	if e, ok := env.(PointEnv); ok {
		return e.Points()
	}
	return nil
}
