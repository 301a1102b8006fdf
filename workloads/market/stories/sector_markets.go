// SPDX-License-Identifier: Apache-2.0

package stories

import (
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

const (
	minuteMS = 60_000
	hourMS   = 60 * minuteMS
)

// station is a charging station of a story, with its own account.
type station struct {
	*builder
	id                            market.ID
	operatorWallet, stationWallet *market.Wallet
	tariffRevision                uint32
}

func (b *builder) addStation(name string) *station {
	b.genesis.Rules = 4
	s := &station{builder: b, operatorWallet: b.addAccount(name+"-cpo", 0, withRoles(market.CPO)), stationWallet: b.addAccount(name, 0, withRoles(market.DeviceRole))}
	s.id = b.addDevice(name, s.operatorWallet)
	return s
}

func (s *station) setTariff(p market.TariffPut) {
	p.Station = s.id
	s.addTx("the tariff", s.operatorWallet, &p, market.OK)
	s.tariffRevision++
}

func (s *station) reserve(driver *market.Wallet, maxCost uint64, result market.Code) market.ID {
	s.addTx(fmt.Sprintf("a driver reserves for %d at most", maxCost), driver, &market.SessionReserve{Station: s.id, Connector: 1, Revision: s.tariffRevision, MaxCost: maxCost, Expires: s.nowMS + 15*minuteMS}, result)
	return market.SessionID(chainID, driver.Account, driver.Nonce)
}

// charge adds a complete charging session of zero duration. The driver co-signs the SessionStop transaction.
func (s *station) charge(driver *market.Wallet, maxCost, wh, cost, overrun uint64) {
	id := s.reserve(driver, maxCost, market.OK)
	s.addTx("charging begins", s.stationWallet, &market.SessionStart{Session: id}, market.OK)
	s.addTx(fmt.Sprintf("and ends after %d Wh", wh), s.stationWallet, &market.SessionStop{Session: id, MeterWh: wh}, market.OK, driver.Signer(market.RoleCounterparty))
	s.addRead("the bill", market.NewQuery(market.QuerySession, id), recordChecker(func(v *market.Session) error {
		return errors.Join(checkEqual("cost", v.Cost, cost), checkEqual("overrun", v.Overrun, overrun), checkEqual("state", v.State, market.SessionClosed))
	}))
}

// buildTariffsStory builds story AC11: charging costs are rounded up at every step, and a driver never pays more than
// the locked amount.
func buildTariffsStory(b *builder) {
	s := b.addStation("station")
	d1, d2, d3, d4, d5 := b.addAccount("d1", 5000), b.addAccount("d2", 5000), b.addAccount("d3", 5000), b.addAccount("d4", 5000), b.addAccount("d5", 5000)
	s.setTariff(market.TariffPut{KwhPrice: 25, StepWh: 1})
	s.charge(d1, 2000, 41_120, 1028, 0)
	s.charge(d2, 1000, 41_120, 1000, 28)
	s.setTariff(market.TariffPut{KwhPrice: 25, StepWh: 500})
	s.charge(d3, 2000, 41_120, 1038, 0)
	s.setTariff(market.TariffPut{KwhPrice: 250, StepWh: 25})
	s.charge(d4, 2000, 101, 32, 0)
	s.setTariff(market.TariffPut{KwhPrice: 250, StepWh: 500})
	s.charge(d4, 2000, 1, 125, 0)
	id := s.reserve(d5, 2000, market.OK)
	s.reserve(d1, 2000, market.ErrEVSEBusy)
	b.nowMS = 15 * minuteMS
	b.addTx("the station was silent for too long", s.stationWallet, &market.SessionStart{Session: id},
		market.ErrSessionState)
	b.expectBalances(d1, 3972, d2, 4000, d3, 3962, d4, 4843, d5, 5000, s.operatorWallet, 1028+1000+1038+32+125)
}

// buildChargingStory uses a tariff that also bills time. The station is offline when the session ends, and reports late
// without the driver's signature.
func buildChargingStory(b *builder) {
	s, driver := b.addStation("charger"), b.addAccount("driver", 5000)
	s.setTariff(market.TariffPut{KwhPrice: 25, StepWh: 1, HourPrice: 60})
	id := s.reserve(driver, 2000, market.OK)
	b.addTx("charging begins", s.stationWallet, &market.SessionStart{Session: id, MeterWh: 1_000_000, Time: 7 * hourMS},
		market.OK)
	b.nowMS = 20 * hourMS
	stop := &market.SessionStop{Session: id, MeterWh: 1_041_120, Time: 9*hourMS + 30*minuteMS, RecordHash: hashOf("record")}
	b.addTx("the station reconnects and reports the end time", s.stationWallet, stop, market.OK)
	b.checkNow(func(l *market.State) error {
		return errors.Join(checkBalance(l, driver, 3000), checkBalance(l, s.operatorWallet, 0))
	})
	b.nowMS += dayMS
	b.addTx("the driver disputes after the one-day window", driver, stop, market.ErrSessionState)
	b.expectBalances(driver, 3822, s.operatorWallet, 1178)
}

// pallet is a purchase order in a story, together with the ordered goods.
type pallet struct {
	*builder
	id             market.ID
	buyer, shipper *market.Wallet
}

// addPallet adds a shipped pallet with an escrow of 10,000 and a temperature limit of 8 °C.
func (b *builder) addPallet(name string) *pallet {
	b.genesis.Rules = 4
	p := &pallet{b, market.DeviceID(seed(name)), b.addAccount(name+"-buyer", 20_000), b.addAccount(name+"-shipper", 0)}
	b.addTx("the buyer locks the price", p.buyer, &market.ShipmentEscrow{Parcel: p.id, Consignee: p.buyer.Account, Amount: 10_000, Deadline: 2 * dayMS, MaxTemp: 80, PenaltyBps: 1500}, market.OK)
	p.addEvent("packed", p.shipper, market.EpcisAnchor{BizStep: market.Commissioning}, market.OK)
	p.addEvent("shipped", p.shipper, market.EpcisAnchor{BizStep: market.Shipping, ReadPoint: p.buyer.Account},
		market.OK)
	return p
}

func (p *pallet) addEvent(comment string, w *market.Wallet, e market.EpcisAnchor, result market.Code) {
	e.EventType, e.Action, e.Parent, e.EventHash = market.ObjectEvent, market.ActionObserve, p.id, hashOf(comment)
	p.addTx(comment, w, &e, result)
}

func (p *pallet) reportTemperature(tenths uint16, result market.Code) {
	p.addEvent(fmt.Sprintf("%d.%d °C", tenths/10, tenths%10), p.shipper, market.EpcisAnchor{BizStep: market.SensorReporting, Disposition: market.TempOffset + tenths}, result)
}

// buildColdChainStory ships three pallets. One gets too warm twice, one stays at the temperature limit, and one never
// arrives.
func buildColdChainStory(b *builder) {
	warm, cool, lost := b.addPallet("warm"), b.addPallet("cool"), b.addPallet("lost")
	b.nowMS = hourMS
	warm.reportTemperature(91, market.OK)
	warm.reportTemperature(94, market.OK)
	warm.reportTemperature(94, market.ErrDuplicateEvent)
	cool.reportTemperature(80, market.OK)
	b.nowMS = dayMS
	receive := market.EpcisAnchor{BizStep: market.Receiving}
	warm.addEvent("a stranger receives", cool.buyer, receive, market.ErrCustody)
	warm.addEvent("received", warm.buyer, receive, market.OK)
	cool.addEvent("received", cool.buyer, receive, market.OK)
	b.nowMS = 2 * dayMS
	lost.addEvent("received too late, whatever the document says", lost.buyer, receive, market.OK)
	b.expectBalances(warm.shipper, 8500, warm.buyer, 11_500, cool.shipper, 10_000, cool.buyer, 10_000, lost.shipper, 0, lost.buyer, 20_000)
}

// buildEnergyStory trades one 15-minute slot in a neighbourhood with three buyers and two sellers.
func buildEnergyStory(b *builder) {
	b.genesis.Rules = 4
	const street, slot = 1, 1
	operator := b.addAccount("operator", 0, withRoles(market.MarketOp))
	A, B, C, D, E := b.addAccount("A", 1000), b.addAccount("B", 1000), b.addAccount("C", 1000), b.addAccount("D", 0), b.addAccount("E", 0)
	meter := b.addAccount("meter", 0, withRoles(market.Meter))
	b.addDevice("meter", E)
	b.addTx("the gate closes five minutes before", operator, &market.SlotOpen{Market: street, Slot: slot, Gate: 10 * minuteMS, Floor: 5, Cap: 40}, market.OK)
	order := func(w *market.Wallet, side market.Side, wh, price uint32, result market.Code) {
		b.addTx(fmt.Sprintf("%d Wh at %d", wh, price), w, &market.EnergyOrder{Market: street, Slot: slot, Side: side, Wh: wh, Price: price}, result)
	}
	order(C, market.Buy, 1000, 18, market.OK)
	order(E, market.Sell, 1500, 20, market.OK)
	order(A, market.Buy, 1200, 30, market.OK)
	order(D, market.Sell, 900, 10, market.OK)
	order(B, market.Buy, 800, 24, market.OK)
	order(B, market.Buy, 1, 24, market.ErrPriceBand)
	b.nowMS = 10 * minuteMS
	order(A, market.Sell, 1, 24, market.ErrGate)
	b.addRead("the price", market.NewQuery(market.QuerySlot, market.SlotID(street, slot)), recordChecker(func(v *market.Slot) error {
		return errors.Join(checkEqual("price", v.Price, 22), checkEqual("energy", v.MatchedWh, 2000), checkEqual("residue", v.Residue, 2))
	}))
	b.checkNow(func(s *market.State) error { return checkBalance(s, E, 24) })
	b.nowMS = 30 * minuteMS
	delivered := &market.MeterDeliver{Market: street, Slot: slot, Wh: 1000}
	b.addTx("a household cannot report as a meter", E, delivered, market.ErrEnergyMeter)
	b.addTx("1,000 of 1,100 Wh", meter, delivered, market.OK)
	b.addTx("duplicate report", meter, delivered, market.ErrEnergyMeter)
	b.expectBalances(A, 973, B, 982, C, 1000, D, 19, E, 20)
	b.expectedTreasury += 6
}

// buildInsuranceStory insures two devices for 30 minutes. One of them reaches the payout threshold in minute 12.
func buildInsuranceStory(b *builder) {
	b.genesis.Rules = 4
	policy := func(name string, value int64, insurerEnds, insuredEnds int, closing market.Code) {
		insurer, insured, sensor := b.addAccount(name+"-insurer", 10_000), b.addAccount(name+"-insured", 100), b.addAccount(name, 0, withRoles(market.DeviceRole))
		device := b.addDevice(name, insured)
		reading := func(comment string, seq uint64, value int64) {
			b.addTx(comment, sensor, &market.ReadingAppend{Device: device, Seq: seq, Time: b.nowMS, Value: value, Unit: 1}, market.OK)
		}
		b.nowMS = 0
		b.addTx("a payout of 5,000 at a threshold of 100", insurer, &market.CoverOpen{Insured: insured.Account, Device: device, Unit: 1, Threshold: 100, Sum: 5000, MinutePrice: 2}, market.OK)
		id := market.CoverID(chainID, insurer.Account, insurer.Nonce)
		reading("over the limit before anything is paid", 1, 100)
		b.addTx("30 minutes", insured, &market.CoverPay{Cover: id, Minutes: 30}, market.OK)
		b.nowMS = 11*minuteMS + 1
		reading("in minute 12", 2, value)
		b.nowMS = 20 * minuteMS
		b.addTx("the insurer closes the policy", insurer, &market.CoverClose{Cover: id}, closing)
		b.nowMS = 30 * minuteMS
		reading("over the limit after the last minute", 3, 100)
		b.expectBalances(insurer, insurerEnds, insured, insuredEnds)
	}
	policy("flooded", 100, 5060, 5040, market.ErrCoverState)
	policy("dry", 99, 10_060, 40, market.OK)
}

// buildFirmwareStory announces and installs firmware, and sells a feature. The ledger accepts tier 2 transactions only
// from the log position that its administrator sets.
func buildFirmwareStory(b *builder) {
	b.genesis.Rules = 4
	b.setParam(market.Tier, 1)
	admin, own := b.addAccount("admin", 0, withRoles(market.Admin)), b.addAccount("own", 1000)
	oem, car := b.addAccount("oem", 0, withRoles(market.OEM)), b.addAccount("car", 0, withRoles(market.DeviceRole))
	model, key := repeatedByteID(0x4D), market.Key(b.scheme.Public(car.Seed))
	b.genesis.Models = append(b.genesis.Models, market.GenesisModel{ID: model, Model: market.Model{OEM: oem.Account}})
	b.genesis.Devices = append(b.genesis.Devices, market.GenesisDevice{Key: key, Model: model, Owner: own.Account})
	device := market.DeviceID(key)

	announce := &market.FirmwareAnnounce{Model: model, Version: 2, ImageHash: hashOf("image"), Size: 1 << 20}
	b.addTx("tier 2 from the third operation on", admin, &market.ParamSet{Key: market.Tier, Value: 2, EffectiveAt: 3}, market.OK)
	b.addTx("the second", oem, announce, market.ErrEncoding)
	b.addTx("the third", oem, announce, market.OK)
	b.addTx("the same version again", oem, announce, market.ErrFirmwareVersion)
	b.addTx("another image", car, &market.FirmwareAck{Device: device, Version: 2, ImageHash: hashOf("other")}, market.ErrFirmwareHash)
	b.addTx("the right one", car, &market.FirmwareAck{Device: device, Version: 2, ImageHash: hashOf("image")}, market.OK)

	sale := &market.FeatureUnlock{Device: device, Feature: 7, Until: 30 * dayMS, Price: 300}
	b.addTx("the maker cannot charge without the owner's signature", oem, sale, market.ErrCoSignature)
	b.addTx("both agree", own, sale, market.OK, oem.Signer(market.RoleCounterparty))
	b.addTx("the maker cannot shorten the term", oem, &market.FeatureUnlock{Device: device, Feature: 7}, market.OK)
	b.addTx("the owner cannot extend the granted term", own, &market.FeatureUnlock{Device: device, Feature: 7, Until: 90 * dayMS}, market.OK)
	b.addRead("the feature", market.NewQuery(market.QueryFeature, device, uint64(7)), recordChecker(func(v *market.Feature) error {
		return checkEqual("feature", *v, market.Feature{Until: 90 * dayMS, Granted: 30 * dayMS})
	}))
	b.expectBalances(own, 700, oem, 300)
}
