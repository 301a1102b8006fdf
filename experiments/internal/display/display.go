// SPDX-License-Identifier: Apache-2.0

// Package display formats identifiers and numbers for figures, summaries and documents. Data files use the raw
// identifiers instead.
package display

import (
	"cmp"
	"math"
	"strconv"
	"strings"
)

var protocolNames = map[string]string{
	"aardvark": "Aardvark", "aliph": "Aliph", "azyzzyva": "AZyzzyva", "backup": "Backup", "bullshark": "Bullshark",
	"chain": "Chain", "etcd-raft": "etcd Raft", "hotstuff": "HotStuff", "jolteon": "Jolteon", "kauri": "Kauri",
	"minimmit": "Minimmit", "pag": "PAG", "pbft": "PBFT", "prime": "Prime", "quorum": "Quorum", "r-aliph": "R-Aliph",
	"raft": "Raft", "rbft": "RBFT", "simplex": "Simplex", "spinning": "Spinning", "tendermint": "Tendermint",
	"xpaxos": "XPaxos", "zlight": "ZLight",
}

var workloadNames = map[string]string{
	"auctions": "Auctions", "channels": "Payment channels", "charging": "Charging", "city": "City",
	"energy": "Energy trading", "kv": "Key-value store", "market": "Marketplace", "micro": "Microbenchmark",
	"registrations": "Registrations", "savs": "SAVS verdicts", "supply-chain": "Supply chain",
}

var topologyNames = map[string]string{
	"site-2.4ghz": "2.4 GHz Wi-Fi", "site-5ghz": "5 GHz Wi-Fi", "site-wired": "Wired replicas", "lan": "LAN",
	"t1-site": "T1 site", "t2-metro": "T2 metro", "t3-edge-cloud": "T3 edge and cloud", "ec2-mean-7": "Cloud regions",
}

// GatewaySuffix is the suffix in the name of a protocol variant whose devices are behind gateways.
const GatewaySuffix = "-gateway"

// Series returns the display name of a series or category. It recognises a protocol or topology as the first word, and
// "app = WORKLOAD" at the end. Other text is unchanged.
func Series(name string) string {
	if before, app, ok := strings.Cut(name, "app = "); ok && workloadNames[app] != "" {
		name = before + workloadNames[app]
	}
	first, _, _ := strings.Cut(name, " ")
	id, gateway := strings.CutSuffix(first, GatewaySuffix)
	proper := cmp.Or(protocolNames[id], topologyNames[id])
	if proper == "" {
		return name
	}
	if gateway {
		proper += " (gateway)"
	}
	return proper + name[len(first):]
}

// AxisName returns the short name of a scenario key, which is usually its last part. Wi-Fi keys keep two parts, because
// "rate" and "replicas" alone would suggest the load and n.
func AxisName(path string) string {
	parts := strings.Split(path, ".")
	if parts[0] == "wifi" && len(parts) > 1 {
		return strings.Join(parts[len(parts)-2:], ".")
	}
	return parts[len(parts)-1]
}

// Title returns the display names of a comma-separated list of workloads, topologies and series. An item may also have
// the form "WORKLOAD on TOPOLOGY".
func Title(title string) string {
	items := strings.Split(title, ", ")
	for i, item := range items {
		parts := strings.Split(item, " on ")
		for j, part := range parts {
			parts[j] = cmp.Or(workloadNames[part], Series(part))
		}
		items[i] = strings.Join(parts, " on ")
	}
	return strings.Join(items, ", ")
}

// Number formats a value with at least three significant digits.
func Number(v float64) string {
	if a := math.Abs(v); a > 0 && a < 99.95 {
		return Decimals(v, 2-int(math.Floor(math.Log10(a*1.0005)))) // 9.996 rounds to 10.0
	}
	return Decimals(v, 0)
}

// Decimals formats a value with a number of decimals and thousands separators. A missing value is a dash.
func Decimals(v float64, decimals int) string {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return "-"
	}
	text := strconv.FormatFloat(v, 'f', decimals, 64)
	for i := strings.IndexByte(text+".", '.') - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
