// SPDX-License-Identifier: Apache-2.0

package mix

// jobHeap is a binary min-heap of jobs, ordered by sortKey and then oldest first.
type jobHeap []*job

func (t jobHeap) before(i, j int) bool {
	return t[i].sortKey < t[j].sortKey || t[i].sortKey == t[j].sortKey && t[i].seq < t[j].seq
}

func (t *jobHeap) push(j *job) {
	*t = append(*t, j)
	for i := len(*t) - 1; i > 0; {
		up := (i - 1) / 2
		if !t.before(i, up) {
			return
		}
		(*t)[i], (*t)[up] = (*t)[up], (*t)[i]
		i = up
	}
}

func (t *jobHeap) pop() *job {
	s := *t
	top, n := s[0], len(s)-1
	s[0], s[n] = s[n], nil
	s = s[:n]
	for i := 0; ; {
		least := i
		for c := 2*i + 1; c <= 2*i+2 && c < n; c++ {
			if s.before(c, least) {
				least = c
			}
		}
		if least == i {
			break
		}
		s[i], s[least] = s[least], s[i]
		i = least
	}
	*t = s
	return top
}
