// SPDX-License-Identifier: Apache-2.0

package counter

type Envelope struct{ From, View int }

type Verdicts struct{ bad bool }

func (v Verdicts) All() bool { return !v.bad }

type counter struct{ quorum, votes, logged int }

func (c *counter) log() { c.logged++ }

func (c *counter) onVote(e *Envelope, v Verdicts) bool {
	if c.quorum == 0 || e.From < 0 || e.From < -1 || e.View != 0 {
		return false
	}
	if v.All() {
		c.votes++
		c.log()
	}
	if c.votes+e.View < c.quorum {
		return false
	}
	return true
}
