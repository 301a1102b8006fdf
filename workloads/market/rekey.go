// SPDX-License-Identifier: Apache-2.0

package market

// accountRekey changes an account's key, or schedules the change if a registrar requests it.
//
// A validator's key cannot change until a Committee is installed. Until then the validator signs clock reports with its
// genesis key, so its reports would become invalid. Registrars can never change the keys of validators and
// administrators, because they could otherwise take over a quorum one account at a time.
func (s *State) accountRekey(p *AccountRekey) Code {
	own := p.Account == s.tx.Sender
	if !own && !s.accounts.get(s.tx.Sender).Has(Registrar) {
		return ErrRole
	}
	a := s.accounts.get(p.Account)
	if a == nil {
		return ErrUnknownRecipient
	}
	if a.Has(Replica) && !(own && s.Seated()) || a.Has(Admin) && !own || s.belongsToDevice(p.Account) {
		return ErrRole
	}
	if _, used := s.index.accountByKey[p.Key]; used {
		return ErrKeyInUse
	}
	s.cancelPendingKey(p.Account)
	if own {
		s.rekey(p.Account, p.Key)
		return OK
	}
	keys := KeyChange{Next: p.Key, At: addSat(s.Now(), s.param(RekeyMS))}
	if a.Keys != nil {
		keys.First = a.Keys.First
	}
	s.accounts.mut(p.Account).Keys = &keys
	s.scheduleExpiry(keys.At, ExpireRekey, expiryIDOfAccount(p.Account))
	return OK
}

func (s *State) objectToRekey(p *RekeyObject) Code {
	if k := s.accounts.get(s.tx.Sender).Keys; k == nil || k.At == 0 || k.Next != p.Key {
		return ErrNoRekey
	}
	s.cancelPendingKey(s.tx.Sender)
	return OK
}

// cancelPendingKey cancels an account's pending key change, if any.
func (s *State) cancelPendingKey(acc uint64) {
	k := s.accounts.get(acc).Keys
	if k == nil || k.At == 0 {
		return
	}
	s.unscheduleExpiry(k.At, ExpireRekey, expiryIDOfAccount(acc))
	a := s.accounts.mut(acc)
	a.Keys = nil
	if k.First != (Key{}) {
		a.Keys = &KeyChange{First: k.First}
	}
}

// applyPendingKey applies a pending key change whose objection period has ended. If another account has taken the new
// key meanwhile, the old key remains.
func (s *State) applyPendingKey(acc uint64) {
	a := s.accounts.get(acc)
	if a == nil || a.Keys == nil || a.Keys.At == 0 { // only a forged snapshot has such an entry
		return
	}
	next := a.Keys.Next
	s.cancelPendingKey(acc)
	if _, used := s.index.accountByKey[next]; !used {
		s.rekey(acc, next)
	}
}

// rekey changes an account's key. It deletes and reinserts the row to update the index.
func (s *State) rekey(acc uint64, key Key) {
	a := *s.accounts.get(acc)
	if a.Keys == nil {
		a.Keys = &KeyChange{First: a.Key}
	}
	a.Key = key
	s.accounts.del(acc)
	s.accounts.put(acc, a)
}

// promiseKey returns the key that verifies a channel's promises: the payer's key when it opened the channel. A key
// change must not invalidate earlier promises.
func (s *State) promiseKey(v *Channel) Key {
	if v.PayerKey != (Key{}) {
		return v.PayerKey
	}
	payer := s.accounts.get(v.Payer)
	if payer.Keys != nil && payer.Keys.First != (Key{}) {
		return payer.Keys.First
	}
	return payer.Key
}
