// SPDX-License-Identifier: Apache-2.0

package netref

// pattern defines which hosts begin operations, and how.
type pattern struct {
	kind       kind // of the message that begins an operation
	minN, maxN int
	// targets returns the receivers of that message, or nil if the host begins no operations.
	targets func(r *Row, host int) []int
}

var patterns = map[string]pattern{
	"pair":       {request, 2, 2, fromFirst(successor)},
	"upload":     {request, 1, maxHosts, wiredHost},
	"ring":       {request, 2, maxHosts, successor},
	"broadcast":  {request, 2, maxHosts, fromFirst(others)},
	"clients":    {request, 1, maxHosts, servers},
	"chain":      {batch, 2, maxHosts, fromFirst(successor)},
	"all-to-all": {vote, 2, maxHosts, others},
	"stream":     {sample, 2, 2, fromFirst(successor)},
}

func fromFirst(targets func(*Row, int) []int) func(*Row, int) []int {
	return func(r *Row, host int) []int {
		if host > 0 {
			return nil
		}
		return targets(r, host)
	}
}

func successor(r *Row, host int) []int { return []int{(host + 1) % r.N} }

func wiredHost(r *Row, _ int) []int { return []int{r.N + r.Clients} }

func others(r *Row, host int) (hosts []int) {
	for i := 1; i < r.N; i++ {
		hosts = append(hosts, (host+i)%r.N)
	}
	return hosts
}

func servers(r *Row, host int) []int {
	if host < r.N {
		return nil
	}
	return append([]int{0}, others(r, 0)...)
}
