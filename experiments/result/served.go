// SPDX-License-Identifier: Apache-2.0

package result

// BackupKind is the kind of instance that orders requests with a complete consensus protocol when the other instances
// of a composition abort.
const BackupKind = "backup"

// InstanceShare is the share of the answered requests that one kind of instance served, from 0 to 1.
type InstanceShare struct {
	Kind  string
	Share Fixed
}

// Shares returns the share of each kind of instance, in the order of the composition. It returns nil for a protocol
// that is not a composition and for a run that answered no request. If the result lacks Instance.Share, the shares
// cover the whole run, warm-up included, instead of the measured window.
func (r *Result) Shares() []InstanceShare {
	var total int64
	recorded := false
	for _, k := range r.Instances {
		total += k.Committed
		recorded = recorded || k.Share != nil
	}
	if !recorded && (total == 0 || r.Committed == 0) {
		return nil
	}
	shares := make([]InstanceShare, len(r.Instances))
	for i, k := range r.Instances {
		shares[i].Kind = k.Kind
		switch {
		case k.Share != nil:
			shares[i].Share = *k.Share
		case !recorded:
			shares[i].Share = FixedRatio(k.Committed, total)
		}
	}
	return shares
}

// Share returns the share of the answered requests that one kind of instance served. It returns 0 if the composition
// has no such instance, and None if [Result.Shares] returns nil.
func (r *Result) Share(kind string) Fixed {
	shares := r.Shares()
	if shares == nil {
		return None
	}
	for _, s := range shares {
		if s.Kind == kind {
			return s.Share
		}
	}
	return 0
}

// RejectedShare returns the share of the answered requests that the application rejected, or None if no request was
// answered.
func (r *Result) RejectedShare() Fixed { return FixedRatio(r.Rejected, r.Committed) }

// MainOutcome returns the workload's first kind of useful work, such as auctions settled, or nil if the workload
// defines none.
func (r *Result) MainOutcome() *WorkloadOutcome {
	if len(r.Outcomes) == 0 {
		return nil
	}
	return &r.Outcomes[0]
}
