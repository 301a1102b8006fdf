// SPDX-License-Identifier: Apache-2.0

package protocols

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// NodeID names a protocol participant: replicas are 0..n-1, clients count up
// from FirstClient, agents from FirstAgent.
type NodeID int32

// Ranges of node ids.
const (
	// FirstClient is the id of the first client of a cluster.
	FirstClient NodeID = 1 << 20
	// FirstAgent is the id of the first agent (clock reporters, beacons).
	FirstAgent NodeID = 1 << 30
	// Nobody denotes the absence of a node.
	Nobody NodeID = -1
)

// IsReplica reports whether id is in the range of replica ids.
func (id NodeID) IsReplica() bool { return id >= 0 && id < FirstClient }

// IsClient reports whether id is in the range of client ids.
func (id NodeID) IsClient() bool { return id >= FirstClient && id < FirstAgent }

// Name returns the id as transcripts show it: 0 for a replica, c0 for a client, a0 for an agent, and - for Nobody.
func (id NodeID) Name() string {
	switch {
	case id < 0:
		return "-"
	case id.IsReplica():
		return strconv.Itoa(int(id))
	case id.IsClient():
		return "c" + strconv.Itoa(int(id-FirstClient))
	}
	return "a" + strconv.Itoa(int(id-FirstAgent))
}

// Group is a fixed list of recipients. It must not be modified once it has been passed to an Env, because the Env may
// cache data that it derives from the group.
type Group []NodeID

// Index returns the position of id in the group, or -1.
func (g Group) Index(id NodeID) int {
	if int(id) >= 0 && int(id) < len(g) && g[id] == id { // fast path: a replica's id is usually its index
		return int(id)
	}
	for i, m := range g {
		if m == id {
			return i
		}
	}
	return -1
}

// Without returns a copy of g that lacks id.
func (g Group) Without(id NodeID) Group {
	out := make(Group, 0, len(g))
	for _, m := range g {
		if m != id {
			out = append(out, m)
		}
	}
	return out
}

// Replicas returns the group 0..n-1.
func Replicas(n int) Group {
	g := make(Group, n)
	for i := range g {
		g[i] = NodeID(i)
	}
	return g
}

// Time is a point in time in nanoseconds. Env.Now counts from an arbitrary
// origin (the start of the run in the simulator); Env.Clock is the wall clock
// of the host, which may be wrong and may drift.
type Time int64

// Add returns t shifted by d.
func (t Time) Add(d time.Duration) Time { return t + Time(d) }

// Sub returns the duration from u to t.
func (t Time) Sub(u Time) time.Duration { return time.Duration(t - u) }

// Node is one single-threaded lane of a replica, a client or an agent. Handlers
// run to completion and never concurrently; the arguments are valid during the
// call only, except messages and Verdicts, which are immutable and may be kept.
type Node interface {
	// Start is called once per incarnation, before anything else.
	Start(env Env, boot Boot)
	// Receive handles a message whose seal has been verified. Messages posted by a lane of the same node and the host's
	// own messages (*Notice, *Checked) arrive here too, with Envelope.Local set.
	Receive(e *Envelope, m Message, v Verdicts)
	// Timeout handles a timer set by Env.SetTimer and not cancelled since.
	Timeout(t Timer)
}

// Client is a Node through which an application invokes operations.
type Client interface {
	Node
	// Invoke starts an operation. The host calls it only while fewer than Entry.Outstanding operations of this client
	// are outstanding. The result is reported by Env.Complete under the same id. op must not be modified afterwards.
	Invoke(id uint64, op []byte)
}

// BootKind describes the state of a node's log at startup.
type BootKind uint8

// Kinds of boot.
const (
	// Fresh: the node has never run before, so its log is empty.
	Fresh BootKind = iota
	// Recovered: the node ran before, and its log holds every record that became durable.
	Recovered
	// Wiped: the node ran before and lost its disk. It may have cast votes of which it has no record, and must not cast
	// new votes that could contradict the old ones. The node stays wiped, in all lanes, until a record that it logged
	// after the loss is durable; if the node is killed before then, it starts as Wiped again. A node that must retain
	// knowledge of the loss across restarts therefore logs a record of the loss before doing anything that relies on that
	// record.
	Wiped
)

func (k BootKind) String() string {
	switch k {
	case Fresh:
		return "fresh"
	case Recovered:
		return "recovered"
	default:
		return "wiped"
	}
}

// Boot holds the data that survived a node's earlier incarnations.
type Boot struct {
	Kind BootKind
	// Incarnation counts the starts of this node from 0, even across disk losses (a host that cannot count them uses a
	// monotonic clock). Clients include the incarnation in their timestamps, so that a restarted client never reuses a
	// timestamp (see Timestamp). Replicas that lost their disk use the incarnation to distinguish new messages from old
	// ones.
	Incarnation uint32
	// Offset is the initial value of the counter in a client's timestamps for this incarnation. It is below 1<<30. Hosts
	// that cannot count restarts use it to distinguish starts that share an incarnation number.
	Offset uint32
	// Records are the durable log records in the order they were logged, after compaction. If a node has several lanes,
	// each lane receives only its own records.
	Records []Record
	// Shared holds volatile state that is common to the clients of one pool, which run on one lane. As with context
	// values, each package uses keys of its own type. Shared is nil for nodes that are not in such a pool.
	Shared map[any]any
}

// Record is one record of the durable log.
type Record struct {
	// Path is the path of the protocol instance that logged the record.
	Path string
	// Message is the record; its type is in the protocol's MessageTable.
	Message WireMessage
}

// TimerID identifies a timer of one node. The zero value never identifies a timer.
type TimerID uint64

// Timer describes the expired timer in a call to Timeout.
type Timer struct {
	ID TimerID
	// Path is the path of the protocol instance that set the timer.
	Path string
	// Kind and Arg are the values passed to SetTimer.
	Kind uint32
	Arg  uint64
}

// Envelope describes where a message came from. It is valid during the call only.
type Envelope struct {
	From NodeID
	// To is the node that received the message.
	To NodeID
	// Path of the instance the message belongs to; "" is the outermost.
	Path string
	// Type is the entry of the message table; nil for local messages.
	Type *MessageType
	// Local is set for messages from another lane of the same node and from the
	// host itself; FromLane is the lane that posted it (-1 for the host).
	Local    bool
	FromLane int
	// Size is the size on the wire in bytes, authenticators included.
	Size int
}

// Env is a node's only interface to its host. It belongs to one lane; none of its methods blocks, and none may be
// called outside a handler.
type Env interface {
	// Self returns the node's id, Lane returns the index of this lane, and Path returns the path of the protocol instance
	// ("" for the outermost).
	Self() NodeID
	Lane() int
	Path() string

	// Now is the monotonic time; it does not advance during a handler.
	Now() Time
	// Clock is the wall clock of the host: it may be off and may drift.
	Clock() Time
	// Rand is the node's seeded random stream for this path.
	Rand() *rand.Rand

	// Send seals m as its type declares and sends it to one node. A message to
	// oneself is delivered through the queue, not during the call.
	Send(to NodeID, m WireMessage)
	// Multicast sends one copy to each member. The sender is skipped if it is a
	// member.
	Multicast(to Group, m WireMessage)
	// Post hands m to another lane of the same node, first in first out.
	Post(lane int, m Message)

	// SetTimer asks for a Timeout after d (at least 1 ns). CancelTimer does nothing if the timer has already fired or
	// been cancelled, or if its ID is 0.
	SetTimer(d time.Duration, kind uint32, arg uint64) TimerID
	CancelTimer(id TimerID)

	// Auth computes digests and the authenticators inside messages. Its CPU cost is charged to the current handler call.
	Auth() Auth
	// Check verifies the signatures of application operations asynchronously, on the cores that authenticate incoming
	// messages. The node receives the result as a *Checked with the same id.
	Check(id uint64, checks []SigCheck)

	// Log appends a record to the log. Any message that this lane sends or posts afterwards is held back until the record
	// is durable. LogLazily gives no such guarantee; use it for records on which no vote or acknowledgement depends. The
	// log is one sequence: a durable record makes every earlier one durable, lazy ones included.
	Log(m WireMessage)
	LogLazily(m WireMessage)
	// Compact makes m durable and discards all earlier records of this path.
	Compact(m WireMessage)

	// Emit reports a transition to observers and traces.
	Emit(ev Event)
	// Complete reports the result of a client's operation.
	Complete(c Completion)

	// Sub returns the Env of an inner instance: its path is Path + "/" + label (label alone at the outermost level). Envs
	// that are obtained with the same label share their timers, randomness and log. A label has 1 to 16 letters, digits
	// or '-'.
	Sub(label string) Env
}

// Completion is the result of a client's operation.
type Completion struct {
	// ID is the id given to Invoke.
	ID uint64
	// Result is the reply of the application.
	Result []byte
	// View is the view or instance that answered, for reporting.
	View uint64
	// Retransmissions counts how often the request was sent again.
	Retransmissions int
}

// Notice is a notification from the host about a peer. The host delivers at most one notice per second for each peer
// and kind; Count is the number of occurrences that the notice covers.
type Notice struct {
	Kind  NoticeKind
	Peer  NodeID
	Count uint64
}

// NoticeKind is the type of a Notice.
type NoticeKind uint8

// Kinds of notice.
const (
	// BadSeal: messages from the peer failed authentication.
	BadSeal NoticeKind = iota + 1
	// Lost: messages between this node and the peer were lost. The remaining messages still arrive in order.
	Lost
)

// Checked answers Env.Check: Bad lists the indices of the checks that failed, in
// ascending order.
type Checked struct {
	ID  uint64
	Bad []int
}

// Tag implements Message.
func (*Notice) Tag() Tag { return TagNotice }

// Tag implements Message.
func (*Checked) Tag() Tag { return TagChecked }

// For returns a Boot with only the log records of the protocol instance at path.
func (b Boot) For(path string) Boot {
	out := b
	out.Records = nil
	for _, r := range b.Records {
		if r.Path == path {
			out.Records = append(out.Records, r)
		}
	}
	return out
}

// Timestamp returns the exclusive lower bound of a client's timestamps after this boot: the incarnation in the upper 32
// bits and the offset in the lower 32.
func (b Boot) Timestamp() uint64 { return uint64(b.Incarnation)<<32 | uint64(b.Offset) }

// OuterPath returns the path of the instance that encloses the instance with the given path.
func OuterPath(path string) string {
	return path[:max(strings.LastIndexByte(path, '/'), 0)]
}

// IsLabel reports whether s can name an inner instance: 1 to 16 letters, digits or '-'.
func IsLabel(s string) bool {
	if len(s) < 1 || len(s) > 16 {
		return false
	}
	for i := 0; i < len(s); i++ {
		c := s[i]
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-') {
			return false
		}
	}
	return true
}
