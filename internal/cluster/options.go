// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

const (
	blockKey           = "options." + scenario.BlockOption
	forwarderKey       = "options." + certroute.ForwarderOption
	intervalKey        = "options." + pacing.Name
	certificatesOption = "certificates"
	// retainedRequestCount is how many requests a replica keeps for readers that fall behind.
	retainedRequestCount = 1 << 16
)

// BlockLength returns the value of the protocol option "block" in the last known epoch. The protocol must have that
// option.
func BlockLength(c *Cluster) int { return OptionsAt(c, c.Record()).Int(scenario.BlockOption) }

// BlockLengthIsOpen reports whether enrolling a relay may change the number of operations per block. Shorter blocks are
// useful because relays would have to pad the long default blocks with no-ops.
//
// The length may change if the cluster certifies no blocks. The length may also change if it still has its default
// value and no node reads the blocks yet.
func BlockLengthIsOpen(c *Cluster) bool {
	_, inScenario := c.scenario.Options.Set[scenario.BlockOption]
	_, inRecord := c.Record().Setting(scenario.BlockOption)
	hasReaders := len(c.currentRelays) > 0 || c.genesisFile != nil || c.scenario.Gossip != nil
	return BlockLength(c) == 0 || !inScenario && !inRecord && !hasReaders
}

// BlockSettings returns the settings that make the replicas certify blocks of the given length, which must be positive,
// and retain these blocks for readers.
func BlockSettings(c *Cluster, length int) (settings []epoch.Setting) {
	before := BlockLength(c)
	if length != before {
		settings = append(settings, epoch.Setting{Name: scenario.BlockOption, Value: int64(length)})
	}
	options, retained := OptionsAt(c, c.Record()), min(enrol.DefaultCertificates, retainedRequestCount/length)
	grows := before > 0 && length > before // longer blocks take more memory, so recompute how many are retained
	if options.Has(certificatesOption) && (grows || retained > options.Int(certificatesOption)) {
		settings = append(settings, epoch.Setting{Name: certificatesOption, Value: int64(retained)})
	}
	return settings
}

// OptionSettings converts overrides of the form options.NAME=VALUE or state_budget=SIZE into settings for the next
// epoch of a running cluster. It omits options that already have the requested value.
func OptionSettings(c *Cluster, overrides []string) (settings []epoch.Setting, err error) {
	seen := make(map[string]bool)
	for _, override := range overrides {
		key, value, _ := strings.Cut(override, "=")
		if seen[key] {
			return nil, fmt.Errorf("%s is set twice", key)
		}
		more, err := c.optionSettings(key, value)
		if err != nil {
			return nil, fmt.Errorf("cannot set %q: %w", override, err)
		}
		settings, seen[key] = append(settings, more...), true
	}
	if version := c.Record().Version; len(settings) > 0 && version < OptionsVersion {
		return nil, fmt.Errorf("changing an option needs cluster version %d, and %s has version %d; first run: "+
			"edgebft cluster upgrade %[2]s", OptionsVersion, c.Dir, version)
	}
	return settings, nil
}

func (c *Cluster) optionSettings(key, value string) ([]epoch.Setting, error) {
	options := OptionsAt(c, c.Record())
	switch {
	case key == StoreBudgetSetting:
		return c.storeBudgetSettings(value)
	case key != blockKey && key != scenario.EdgeKey && key != forwarderKey && key != intervalKey:
		return nil, fmt.Errorf("only %s, %s, %s and %s can change in a running cluster, and a store's %s",
			blockKey, scenario.EdgeKey, forwarderKey, intervalKey, StoreBudgetSetting)
	case !options.Has(strings.TrimPrefix(key, "options.")):
		return nil, fmt.Errorf("%s does not have this option", c.scenario.Protocol)
	case key == forwarderKey:
		return c.forwarderSettings(value)
	case key == intervalKey:
		return c.intervalSettings(value)
	case key == scenario.EdgeKey:
		on, err := strict.ParseBool(value)
		if err != nil || on == edge.On(options) {
			return nil, err
		}
		setting := epoch.Setting{Name: edge.Name}
		if on {
			setting.Value = 1
		}
		return []epoch.Setting{setting}, nil
	case c.scenario.Gossip != nil:
		return nil, errors.New("the scenario's gossip needs a fixed block length; create another cluster")
	}
	switch length, err := strconv.Atoi(value); {
	case err != nil || length < 1 || length > padding.MaxBlock:
		return nil, fmt.Errorf("the allowed range is 1 to %d", padding.MaxBlock)
	case length == BlockLength(c):
		return nil, nil
	default:
		return BlockSettings(c, length), nil
	}
}

func (c *Cluster) forwarderSettings(value string) ([]epoch.Setting, error) {
	switch witnesses, err := strconv.Atoi(value); {
	case err != nil || witnesses < 0 || witnesses > protocols.MaxReplicas:
		return nil, fmt.Errorf("the allowed range is 0 to %d", protocols.MaxReplicas)
	case c.Record().Version < certroute.ClusterVersion:
		return nil, fmt.Errorf("a forwarder needs cluster version %d, and %s has version %d; first run: "+
			"edgebft cluster upgrade %[2]s", certroute.ClusterVersion, c.Dir, c.Record().Version)
	case witnesses == OptionsAt(c, c.Record()).Int(certroute.ForwarderOption):
		return nil, nil
	default:
		return []epoch.Setting{{Name: certroute.ForwarderOption, Value: int64(witnesses)}}, nil
	}
}

func (c *Cluster) intervalSettings(value string) ([]epoch.Setting, error) {
	option := pacing.Option()
	switch interval, err := scenario.ParseOption(option, value); {
	case err != nil:
		return nil, err
	case interval < 0 || interval > option.Max:
		return nil, fmt.Errorf("the allowed range is 0s to %v", time.Duration(option.Max))
	case c.Record().Version < pacing.ClusterVersion:
		return nil, fmt.Errorf("a bundle interval needs cluster version %d, and %s has version %d; first run: "+
			"edgebft cluster upgrade %[2]s", pacing.ClusterVersion, c.Dir, c.Record().Version)
	case time.Duration(interval) == pacing.Interval(OptionsAt(c, c.Record())):
		return nil, nil
	default:
		return []epoch.Setting{{Name: pacing.Name, Value: interval}}, nil
	}
}

// BundleInterval returns a function for batcher.Config.Interval, which follows the epoch record that its argument
// returns. The function is not safe for concurrent use.
func BundleInterval(c *Cluster, current func() *epoch.Record) func() time.Duration {
	var record *epoch.Record
	var interval time.Duration
	return func() time.Duration {
		if r := current(); r != record { // resolving the options is too slow for every request
			record, interval = r, pacing.Interval(OptionsAt(c, r))
		}
		return interval
	}
}

// MissingForwarder returns the setting that a new cluster with the same topology and the current members would derive
// for its CONFIRM messages. It returns nil if the scenario or the membership record has decided on a forwarder.
func MissingForwarder(c *Cluster, catalog *scenario.Catalog) []epoch.Setting {
	record := c.Record()
	_, inScenario := c.scenario.Options.Set[certroute.ForwarderOption]
	_, inRecord := record.Setting(certroute.ForwarderOption)
	if inScenario || inRecord || !OptionsAt(c, record).Has(certroute.ForwarderOption) || catalog.Delays == nil {
		return nil
	}
	if BlockLength(c) == 0 && c.Genesis() == nil { // an upgrade enables blocks only for a marketplace with a genesis
		return nil
	}
	witnesses := certroute.DeriveForwarderOption(len(record.Members), c.hasSharedChannel(catalog))
	if witnesses == 0 {
		return nil
	}
	return []epoch.Setting{{Name: certroute.ForwarderOption, Value: witnesses}}
}
