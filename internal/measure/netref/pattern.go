// SPDX-License-Identifier: Apache-2.0

package netref

// pattern defines which hosts begin operations, and how.
type pattern struct {
	kind       kind // type of the message that begins an operation
	minN, maxN int
	// targets returns the receivers of an operation's first message, or nil if the host begins no operations.
	targets func(r *Row, host int) []int
}

var patterns = map[string]pattern{
	"pair":       {kindRequest, 2, 2, onlyFromFirstHost(successor)},
	"upload":     {kindRequest, 1, maxHosts, wiredHost},
	"ring":       {kindRequest, 2, maxHosts, successor},
	"broadcast":  {kindRequest, 2, maxHosts, onlyFromFirstHost(otherHosts)},
	"clients":    {kindRequest, 1, maxHosts, servers},
	"chain":      {kindBatch, 2, maxHosts, onlyFromFirstHost(successor)},
	"all-to-all": {kindVote, 2, maxHosts, otherHosts},
	"stream":     {kindSample, 2, 2, onlyFromFirstHost(successor)},
}

func onlyFromFirstHost(targets func(*Row, int) []int) func(*Row, int) []int {
	return func(r *Row, host int) []int {
		if host > 0 {
			return nil
		}
		return targets(r, host)
	}
}

func successor(r *Row, host int) []int { return []int{(host + 1) % r.N} }

func wiredHost(r *Row, _ int) []int { return []int{r.N + r.Clients} }

func otherHosts(r *Row, host int) (hosts []int) {
	for i := 1; i < r.N; i++ {
		hosts = append(hosts, (host+i)%r.N)
	}
	return hosts
}

func servers(r *Row, host int) []int {
	if host < r.N {
		return nil
	}
	return append([]int{0}, otherHosts(r, 0)...)
}
