// SPDX-License-Identifier: Apache-2.0

package result

// Gossip describes the dissemination of content to the members outside the committee. It covers the correct members
// that were not stopped by a fault, and the updates that were created in the window and expired within the run.
type Gossip struct {
	Way     string `json:"way" doc:"pag, push, ledger or unicast"`
	Members int    `json:"members" doc:"all of them"`
	Counted int    `json:"counted" doc:"members that the statistics cover: those that are correct and were not stopped by a fault"`
	Rounds  int64  `json:"rounds" doc:"rounds whose updates were counted"`
	Updates int64  `json:"updates" doc:"updates made in these rounds"`

	Delivery Delivery `json:"delivery"`
	// Coverage has one entry each for 50, 90, 99 and 100 %.
	Coverage []Coverage `json:"coverage" doc:"time until a given share of all deliveries was complete"`
	// The field Reached holds the share of the deliveries that had taken place after 1, 2, 3, ... rounds.
	Reached []Fixed `json:"reached" doc:"share of the deliveries that had taken place after 1, 2, 3, ... rounds"`
	// Timeline covers the whole run, not only the window.
	Timeline []GossipRound `json:"timeline" doc:"delivery of the updates of each round, from the first of the run on"`

	// Upload is the distribution of the members' upload rates. The field Causes breaks down the mean upload.
	Upload UploadKbps `json:"upload_kbps" doc:"upload of the members in the window, packets and frames included"`
	Causes CausesKbps `json:"upload_causes_kbps" doc:"mean upload by cause"`
	// The field Published is the upload with the message sizes given in the PAG paper. It is nil unless the field Way is
	// "pag".
	Published       *UploadKbps `json:"published_upload_kbps,omitempty" doc:"upload with the message sizes of the PAG authors' simulator, for comparison with their results"`
	PublishedCauses *CausesKbps `json:"published_upload_causes_kbps,omitempty"`
	SourceKbps      Fixed       `json:"source_kbps" doc:"upload of the source, or of all validators"`
	Copies          Fixed       `json:"copies" null:"all members were excluded, or they are relays and leaves" doc:"how often an update was sent to a member that was not excluded, on average"`
	CPUMS           *Fixed      `json:"cpu_ms_per_round" doc:"CPU time of a member in a round; null if that costs nothing"`

	// Blocks is nil if the members disseminate a stream of updates instead of blocks.
	Blocks *GossipBlocks `json:"blocks,omitempty" doc:"dissemination of the committee's blocks; each update is a block, and counts as delivered when the member has the resulting state"`
	// Followers is nil unless the members are relays and leaves.
	Followers *Followers `json:"followers,omitempty" doc:"relays and leaves, by tier"`
	// Verdicts and Exclusion cover the whole run.
	Verdicts Verdicts `json:"verdicts" doc:"convictions of members by a proof, in the whole run"`
	// Exclusion is nil if no member was excluded.
	Exclusion *DetectionRounds `json:"exclusion_rounds" doc:"rounds from the proof against a member to the first round after the committee excluded it; null if no member was excluded"`
}

// GossipBlocks describes the dissemination of the committee's blocks.
type GossipBlocks struct {
	Requests int64 `json:"requests" doc:"requests per block"`
	Pieces   int64 `json:"pieces" doc:"pieces in which the blocks of the window travelled"`
	Late     int64 `json:"late" doc:"states that members reached after the deadline; states neither on time nor late were never reached"`
	Roots    bool  `json:"roots_equal" doc:"in the whole run, no two nodes had different states after the same block"`
}

// Followers describes the correct relays and leaves that were not stopped by a fault. Uploads are means over the nodes
// of a tier in the measured window, in 1000 bits per second on the link.
type Followers struct {
	Relays int `json:"relays" doc:"number of relays"`
	Leaves int `json:"leaves" doc:"number of leaves"`

	Standings   map[string]int64 `json:"standings" doc:"relays by standing at the end of the window; only a member gossips"`
	RoundMS     int64            `json:"round_ms,omitempty" doc:"length of a gossip round at the end of the window"`
	GossipShare Fixed            `json:"gossip_share" null:"relays applied no block" doc:"share of the relays' blocks that came by gossip; the others were pulled"`

	ValidatorKbps Fixed `json:"validator_kbps" doc:"upload of a validator's host, consensus included"`
	RelayKbps     Fixed `json:"relay_kbps" null:"no relay was counted" doc:"upload of a relay"`
	LeafKbps      Fixed `json:"leaf_kbps" null:"no leaf was counted" doc:"upload of a leaf"`
	RelayCores    Fixed `json:"relay_cores" null:"no relay was counted, or CPU time costs nothing" doc:"CPU load of a relay, in cores"`

	Switches  int64 `json:"switches" doc:"times that a leaf changed its upstream, until the end of the window"`
	Transfers int64 `json:"transfers" doc:"state transfers until the end of the window"`
}

// Delivery is the share of the updates that a member received before they expired.
type Delivery struct {
	Mean  Fixed `json:"mean" null:"there were no updates, or no receivers"`
	Least Fixed `json:"least" null:"there were no updates" doc:"minimum over all members"`
}

// Coverage is the time by which a given share of the deliveries was complete.
type Coverage struct {
	Percent int `json:"percent"`
	// Rounds and MS are nil if that share was never reached.
	Rounds *int64  `json:"rounds" doc:"1 is the round in which the update was made; null if it was never reached"`
	MS     *Millis `json:"ms" doc:"from the beginning of that round"`
}

// GossipRound describes how well the updates of one round were delivered.
type GossipRound struct {
	Round    int64 `json:"round"`
	Delivery Fixed `json:"delivery" null:"no update was created in the round"`
}

// UploadKbps is a distribution over members, in 1000 bits per second.
type UploadKbps struct {
	Mean Fixed `json:"mean" null:"no member was counted"`
	P1   Fixed `json:"p1" null:"no member was counted"`
	P50  Fixed `json:"p50" null:"no member was counted"`
	P99  Fixed `json:"p99" null:"no member was counted"`
	Max  Fixed `json:"max" null:"no member was counted"`
	// Twentieths holds every fifth percentile, for plotting the distribution.
	Twentieths []Fixed `json:"twentieths" doc:"percentiles 0, 5, 10, ... 100 over the members"`
}

// CausesKbps breaks down the members' upload by cause, in 1000 bits per second.
type CausesKbps struct {
	Payload    Fixed `json:"payload" null:"no member was counted" doc:"content"`
	Buffermap  Fixed `json:"buffermap" null:"no member was counted" doc:"lists of content that need not be sent"`
	Signatures Fixed `json:"signatures" null:"no member was counted" doc:"the rest of what predecessors and successors exchange: signatures, hashes and keys"`
	Monitoring Fixed `json:"monitoring" null:"no member was counted" doc:"messages to monitors and among them"`
	Disputes   Fixed `json:"disputes" null:"no member was counted" doc:"questions, accusations and verdicts"`
	Transport  Fixed `json:"transport" null:"no member was counted" doc:"frames and packets around messages; for relays and leaves also all traffic outside the gossip, such as pulled blocks"`
}

// Verdicts counts the members that were convicted. Each member counts only once.
type Verdicts struct {
	Right int64 `json:"right" doc:"correct convictions: members that run an attack, or were stopped by a fault and found unresponsive"`
	Wrong int64 `json:"wrong" doc:"all others"`
	// Kinds counts correct and wrongful convictions by offence.
	Kinds   map[string]int64 `json:"kinds" doc:"correct and wrongful convictions by kind of offence"`
	Evicted int64            `json:"evicted" doc:"members excluded at the end"`
	// Missed counts the attackers that were not convicted.
	Missed int64 `json:"missed" doc:"members that run an attack and were not convicted"`
	// Delay is nil if no conviction was correct.
	Delay *DetectionRounds `json:"delay_rounds" doc:"rounds from an offence to its proof; null without a correct conviction"`
}

// DetectionRounds is the time until detection, in rounds.
type DetectionRounds struct {
	Mean Fixed `json:"mean"`
	Max  int64 `json:"max"`
}
