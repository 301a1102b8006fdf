// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func ioCounter(b *testing.B, name string) (n float64) {
	_, rest, _ := strings.Cut(string(readFile(b, "/proc/self/io")), name+":")
	_, err := fmt.Sscan(rest, &n)
	require.NoError(b, err)
	return n
}

func heapBytes() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// fillToLimit creates a full store that is not in the page cache, and returns the number of its keys.
func fillToLimit(b *testing.B, c Config, resultBytes int) int {
	e := entry{Record: Record{Result: make([]byte, resultBytes)}, key: uuid(0)}
	keys := int(c.MaxBytes / uint64(len(e.encode(0))+keyOverheadBytes))
	s, err := Open(c)
	require.NoError(b, err)
	require.NoError(b, s.importContent(storeContent{eachEntry: func(visit func(entry) error) (err error) {
		for n := 0; n < keys && err == nil; n++ {
			e.key = uuid(n)
			err = visit(e)
		}
		return err
	}}))
	require.NoError(b, s.Close())
	f, err := os.Open(c.Path)
	require.NoError(b, err)
	defer f.Close()
	cacheSinglePages(f)
	return keys
}

// BenchmarkFullStore opens a store at the default limit, and executes one request at a time, each of which evicts a
// key. TMPDIR must be on a disk with 2 GB free.
func BenchmarkFullStore(b *testing.B) {
	for _, resultBytes := range []int{8, 200} {
		b.Run(fmt.Sprint("result=", resultBytes), func(b *testing.B) {
			c := newConfig(b)
			keys := fillToLimit(b, c, resultBytes)
			heap, read, start := heapBytes(), ioCounter(b, "read_bytes"), time.Now()
			s := open(b, c)
			startup := time.Since(start)
			read = ioCounter(b, "read_bytes") - read
			passed, written := ioCounter(b, "wchar"), ioCounter(b, "write_bytes")
			for n := keys; b.Loop(); n++ {
				require.Nil(b, get(b, s, uuid(n)))
				require.NoError(b, execute(s, newRequest(n, 100), resultBytes, baseTime))
			}
			b.ReportMetric((ioCounter(b, "wchar")-passed)/float64(b.N), "write-call-B/op")
			b.ReportMetric((ioCounter(b, "write_bytes")-written)/float64(b.N), "kernel-B/op")
			info, err := os.Stat(c.Path)
			require.NoError(b, err)
			b.ReportMetric(float64(keys), "keys")
			b.ReportMetric(float64(info.Size())/(1<<20), "file-MiB")
			b.ReportMetric((heapBytes()-heap)/float64(keys), "heap-B/key")
			b.ReportMetric(startup.Seconds(), "startup-s")
			b.ReportMetric(read/1e6, "startup-read-MB")
		})
	}
}
