// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/internal/app/kvstore"
	"github.com/edgebft/edgebft/internal/measure/sessionsim"
	"github.com/edgebft/edgebft/protocols"
)

// UseApplication makes all schedules run a custom application from the catalog, instead of the built-in ones.
func (sp *Space) UseApplication(name string) error {
	hasOwnApplication := func(s Strategy) bool {
		return s.checksThroughput || s.Name == portalsStrategy || s.Name == sessionsStrategy
	}
	if !sp.isCluster() || slices.ContainsFunc(sp.chosenStrategies, hasOwnApplication) {
		return errors.New("pag, federation and the strategies portals, sessions and throughput run only built-in applications")
	}
	var names []string
	for _, app := range sp.catalog.Apps {
		if app.Own == nil || app.Name == sessionsim.AppName {
			continue
		}
		if app.Name == name {
			sp.customApp, sp.apps, sp.hasMarket = name, []string{name}, false
			return loadcheck.RequireGenerator(app.Own)
		}
		if app.Name != kvstore.PutsName {
			names = append(names, app.Name)
		}
	}
	hint := "; schedules draw from the built-in applications by default, and edgebft new application creates your own"
	if len(names) > 0 {
		hint = protocols.Suggest(name, names)
	}
	return fmt.Errorf("%q is not an application that this program adds%s", name, hint)
}

// installCustomApp installs a custom application on the replicas.
func (x *simulation) installCustomApp() (err error) {
	if err := loadcheck.RequireGenerator(x.s.Spec().Own); err != nil {
		return err
	}
	if x.customWorkload, err = x.newWorkload(); err != nil {
		return err
	}
	return x.Equip(x.customWorkload.NewApplication, nil)
}
