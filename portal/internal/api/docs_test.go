// SPDX-License-Identifier: Apache-2.0

package api

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// docCodeBlocks returns the code blocks of docs/reference/http-api.md in the given language.
func docCodeBlocks(t *testing.T, language string) []string {
	page, err := os.ReadFile("../../../docs/reference/http-api.md")
	require.NoError(t, err)
	var list []string
	for _, m := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllStringSubmatch(string(page), -1) {
		list = append(list, m[1])
	}
	require.NotEmpty(t, list)
	return list
}

// The examples run unchanged and in sequence, with only a shell, curl and openssl.
func TestDocumentedShellExamples(t *testing.T) {
	testenv.Needs(t, "sh, curl, openssl and sha256sum")
	for _, program := range []string{"sh", "curl", "openssl", "sha256sum"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	version, err := exec.Command("curl", "--version").Output()
	require.NoError(t, err)
	var major, minor int
	if _, err := fmt.Sscanf(string(version), "curl %d.%d", &major, &minor); err != nil || major < 7 || major == 7 && minor < 84 {
		t.Skipf("the examples need curl 7.84: %s %v", version, err)
	}
	b := newFixture(t, func(o *Options) { o.Things, o.Beat = t.TempDir(), time.Millisecond })
	s := httptest.NewServer(b)
	defer s.Close()
	dir := t.TempDir()
	write := func(name string, text []byte) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	seed := seedOf(buyer)
	write("alice.key", fmt.Appendf(nil, "%x\n", seed))
	write("thing.json", []byte(`{"@context":"https://www.w3.org/2022/wot/td/v1.1","id":"urn:edgebft:7:00112233445566778899aabbccddeeff",
"title":"Plug","securityDefinitions":{"free":{"scheme":"nosec"}},"security":"free"}`))
	write(".curlrc", []byte("silent\nshow-error\nfail-with-body\n"))
	b.send(b.signedTx(owner, &market.Transfer{To: buyer, Amount: 1})) // so that there is a certificate
	for _, block := range docCodeBlocks(t, "sh") {
		// The stream would otherwise never end.
		block = regexp.MustCompile("(?m)^curl -N .*$").ReplaceAllString(block, "$0 | head -n 5")
		cmd := exec.Command("sh", "-euc", block)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "HOME="+dir, "PORTAL="+s.URL)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", block, out)
	}
	require.Equal(t, "1399", b.get("/v1/accounts/3")["balance"], "the transfer took place")
}

// The Python client accepts valid proofs and rejects modified ones.
func TestProofsInPython(t *testing.T) {
	testenv.Needs(t, "Python with cryptography")
	b := newFixture(t)
	b.send(b.signedTx(owner, &market.Transfer{To: buyer, Amount: 1}))
	var keys []string
	for i := range portaltest.Replicas {
		p, _ := b.Keys.Public(protocols.NodeID(i))
		keys = append(keys, hexOf(p.Verify[:]))
	}
	there, missing := b.get("/v1/accounts/4?proof=1")["proof"], b.requireStatus(404, "GET", "/v1/accounts/99?proof=1", "")["proof"]
	input, err := json.Marshal(map[string]any{"keys": keys, "there": there, "missing": missing})
	require.NoError(t, err)
	out := python.Run(t, []string{"cryptography"}, `
import copy, json, sys
sys.path.insert(0, "../../../python")
from marketplace import check, u64
x = json.loads(sys.argv[1])
keys = [bytes.fromhex(k) for k in x["keys"]]
asked = {"there": u64(4), "missing": u64(99)}
print(check(x["there"], 1, asked["there"], keys, 1, 7).hex(), check(x["missing"], 1, asked["missing"], keys, 1, 7))
def change(p, at):
    if isinstance(p[at], str):
        p[at] = ("1" if p[at][0] != "1" else "2") + p[at][1:]
    elif isinstance(p[at], int):
        p[at] ^= 1
    elif p[at]:
        for k in (p[at] if isinstance(p[at], dict) else range(len(p[at]))):
            change(p[at], k)
            break
for name in "there", "missing":
    for at in set(x[name]) - {"table", "key"}:
        p = copy.deepcopy(x[name])
        change(p, at)
        try:
            check(p, 1, asked[name], keys, 1, 7)
            print("accepted with another", at)
        except Exception:
            pass
`, string(input))
	require.Equal(t, there.(map[string]any)["value"].(string)+" None\n", out)
}

// The binary encoding of a record in a proof has the record's fields in the same order as its JSON.
func TestRecordBytes(t *testing.T) {
	testenv.Slow(t)
	scheme := auth.ModelledApp(1)
	newer := 0
	for _, st := range everyStory(t, scheme) {
		c := portaltest.New(t, st.Genesis, scheme)
		for _, step := range st.Steps[:len(st.Steps)*2/3] { // stop while many records are still active
			_, err := c.Order(step.Tx)
			require.NoError(t, err)
		}
		checkRecord := func(kind market.QueryKind, r market.Record, key ...any) {
			s := &server{ledger: c.Ledger}
			f, ok, err := s.prove(kind, key, r)
			require.NoError(t, err)
			require.True(t, ok)
			value, plain := f.Proof.Value, appendDocumentedEncoding(nil, reflect.ValueOf(r).Elem())
			require.GreaterOrEqual(t, len(value), len(plain))
			marks := 0
			for i := range plain {
				if value[i] != plain[i] {
					require.Equal(t, value[i], plain[i]|0x80, "%T %v", r, key)
					marks++
				}
			}
			require.Equal(t, len(value) > len(plain), marks == 1, "%T %v", r, key)
			if marks > 0 {
				newer++
			}
		}
		v := allRecordKeys(c.Ledger)
		for _, id := range v.accounts {
			checkRecord(market.QueryAccount, new(market.Account), id)
		}
		for kind, ids := range map[market.QueryKind][]market.ID{
			market.QueryDevice: v.devices, market.QueryAuction: v.auctions, market.QueryTopic: v.topics,
			market.QueryService: v.services, market.QueryChannel: v.channels,
		} {
			for _, id := range ids {
				checkRecord(kind, map[market.QueryKind]market.Record{
					market.QueryDevice: new(market.Device), market.QueryAuction: new(market.Auction), market.QueryTopic: new(market.Topic),
					market.QueryService: new(market.Service), market.QueryChannel: new(market.Channel),
				}[kind], id)
			}
		}
		for _, r := range v.tier2Records {
			checkRecord(r.kind, r.record, r.key...)
		}
		for _, x := range v.bids {
			checkRecord(market.QueryBid, new(market.Bid), x.object, x.party)
		}
		for _, x := range v.grants {
			checkRecord(market.QueryGrant, new(market.Grant), x.object, x.party)
		}
		for _, x := range v.verdicts {
			checkRecord(market.QueryVerdict, new(market.Judgement), x.object, uint32(x.party))
		}
	}
	require.NotZero(t, newer)
}

// optionalGroupSizes maps the name of a record type to the sizes of the field groups that rules versions 5 to 7
// appended to that type. The last group comes first.
var optionalGroupSizes = map[string][]int{
	"Auction": {1}, "Topic": {2}, "Session": {1}, "Slot": {2}, "Order": {1}, "Shipment": {3}, "Cover": {2},
	"Device": {1, 2}, "Channel": {3}, "Service": {5, 7, 3}, "Judgement": {1, 4},
}

// countEncodedFields counts the fields of a struct, without the final groups that are all zero.
func countEncodedFields(v reflect.Value) int {
	n := v.NumField()
	for _, size := range optionalGroupSizes[v.Type().Name()] {
		for i := n - size; i < n; i++ {
			if !v.Field(i).IsZero() {
				return n
			}
		}
		n -= size
	}
	return n
}

// appendDocumentedEncoding encodes v as docs/reference/http-api.md describes.
func appendDocumentedEncoding(b []byte, v reflect.Value) []byte {
	switch v.Kind() {
	case reflect.Pointer: // a roster, which is empty if nil
		if v.IsNil() {
			v = reflect.New(v.Type().Elem())
		}
		return appendDocumentedEncoding(b, v.Elem())
	case reflect.Struct:
		for i := range countEncodedFields(v) {
			if slices.Contains([]string{"Last", "Keys", "Sealed", "Repriced", "NextPrice", "PayerKey"}, v.Type().Field(i).Name) {
				continue // added by a later rules version
			}
			// Only the used entries are encoded; their count is one byte.
			if v.Type() == reflect.TypeFor[market.Account]() && v.Type().Field(i).Name == "Unbonding" {
				for j := range int(v.FieldByName("Unbonds").Uint()) {
					b = appendDocumentedEncoding(b, v.Field(i).Index(j))
				}
				continue
			}
			b = appendDocumentedEncoding(b, v.Field(i))
		}
	case reflect.Slice:
		b = binary.BigEndian.AppendUint16(b, uint16(v.Len()))
		for i := range v.Len() {
			b = appendDocumentedEncoding(b, v.Index(i))
		}
	case reflect.Bool:
		if v.Bool() {
			return append(b, 1)
		}
		return append(b, 0)
	case reflect.Array:
		return append(b, v.Bytes()...)
	default:
		size := int(v.Type().Size())
		n := uint64(0)
		if v.CanInt() {
			n = uint64(v.Int())
		} else {
			n = v.Uint()
		}
		return append(b, binary.BigEndian.AppendUint64(nil, n)[8-size:]...)
	}
	return b
}
