/* SPDX-License-Identifier: Apache-2.0 */

/* A Spin model of the finality rule (see "Finality" in ../doc.go). TestFinalityModel runs it.
 *
 * It follows one commit log entry from its view to the first view change that completes, and asserts that the entry is
 * never both final at a correct replica and missing from the new view. Every certificate has a correct signer.
 *
 * At any step, a replica may turn Byzantine for good or lose its disk, as long as at most T replicas are Byzantine or
 * recovering. Recoveries are unlimited. A Byzantine replica reports an empty log, and confirms the entry unless it
 * left the view while it was still correct: a replica that lies in a view counts as Byzantine from that view on.
 *
 * The entry belongs to view 0. A replica recovers in view 0 or 1, and the view change that completes leads to view 1 or
 * to LATER_VIEW. The bar follows diskLoss.lastPossibleView: it is the highest Last among the RECALLs, plus one unless
 * the whole group has answered with the current view. A correct replica reports its own bar, and a Byzantine replica
 * any view. The cap of n views is beyond LATER_VIEW.
 *
 * Abstractions: a recovery or view change collects its logs in one step, and its wait of 2 delta means that each
 * replica whose log is missing counts as crashed or partitioned. A CONFIRM may arrive at any time after it was sent.
 *
 * Parameters: T, and optionally FINAL, RECALL_WAITS or BARRED_REPORTS for a weaker rule. FALSE_LAST, ONE_LOSS and
 * LATER_VIEW restrict the faults; with LATER_VIEW=3, views 1 and 2 fail.
 */

#define N (2 * T + 1)
#define EVERYONE ((1 << N) - 1)
#define GROUP ((1 << (T + 1)) - 1)
#define SIZE(s) (((s) & 1) + ((s) >> 1 & 1) + ((s) >> 2 & 1) + ((s) >> 3 & 1) + ((s) >> 4 & 1))

/* Sets of replicas, one bit each. */
byte byzantine;
byte wiped;     /* recovering from a disk loss */
byte stored;    /* correct, with the entry on disk */
byte confirmed; /* some incarnation has confirmed the entry in the view */
byte departed;  /* in a later view */
byte barred;    /* recovered, and barred from view 1 */
byte longBar;   /* barred from LATER_VIEW too */
byte rejoined;  /* recovered only after the view had ended, so it is one of the faults of the next view change */
byte premature; /* an earlier incarnation has sent a VIEW-CHANGE for view 1 without the entry, which arrives first */
bool final, dropped, lost;

#define CORRECT (EVERYONE & ~byzantine & ~wiped)
#define NO_ANARCHY(absent) (byzantine == 0 || SIZE(byzantine | wiped | (absent)) <= T)

/* Conditions under which replica "me", which has the entry and is still in the view, treats it as final. */
#define WHOLE_GROUP ((confirmed & GROUP) == GROUP)
#define STAND_IN (SIZE(confirmed & GROUP | me) > T)
#define UNBARRED_STAND_IN (WHOLE_GROUP || STAND_IN && !(barred & me))
#define ANY_UNBARRED (SIZE(confirmed & ~barred) > T)
#ifndef FINAL
#define FINAL (WHOLE_GROUP || T == 1 && UNBARRED_STAND_IN)
#endif
#ifndef RECALL_WAITS
#define RECALL_WAITS true
#endif
#ifndef BARRED_REPORTS
#define BARRED_REPORTS true /* a barred replica sends a VIEW-CHANGE with the flag Forgot */
#endif
#ifndef FALSE_LAST
#define FALSE_LAST true
#endif
#ifndef ONE_LOSS
#define ONE_LOSS false
#endif
#ifndef LATER_VIEW
#define LATER_VIEW 2
#endif

inline erase() {
	stored = stored & ~me; departed = departed & ~me; rejoined = rejoined & ~me;
	barred = barred & ~me; longBar = longBar & ~me; premature = premature & ~me
}

/* bar sets the bar after a recovery in view 0 or 1. The group of view 1 is arbitrary, so any replica may be in it. */
inline bar(later) {
	if
	:: FALSE_LAST && senders & byzantine || senders & barred || later && LATER_VIEW == 2 ->
		barred = barred | me; longBar = longBar | me
	:: !(senders & longBar) ->
		barred = barred | (later || GROUP & ~senders || senders & barred -> me : 0);
		if
		:: !later && me & barred && departed -> premature = premature | me
		:: true
		fi
	fi
}

/* recover uses the RECALLs of replicas in the entry's view or, if "later" is set, in a later view. */
inline recover(later) {
	rest = byzantine | CORRECT & (later -> departed : ~departed);
	do /* any subset of these replicas answers */
	:: rest -> senders = senders | rest & -rest; rest = rest & (rest - 1)
	:: rest -> rest = rest & (rest - 1)
	:: else -> break
	od;
	if
	:: SIZE(senders) >= N - T && (!RECALL_WAITS || NO_ANARCHY(EVERYONE & ~senders)) ->
		wiped = wiped & ~me;
		stored = stored | (senders & stored -> me : 0);
		departed = departed | (later -> me : 0);
		rejoined = rejoined | (later -> me : 0);
		bar(later)
	:: else
	fi;
	senders = 0
}

active [N] proctype replica() {
	byte me = 1 << _pid, senders, rest;
end:	do
	:: d_step { me & CORRECT & ~departed && (me & GROUP || confirmed) ->
		stored = stored | me; confirmed = confirmed | me }
	:: d_step { me & stored & ~departed && FINAL -> final = true; confirmed = EVERYONE /* merges equivalent states */ }
	:: d_step { me & CORRECT & ~departed -> departed = departed | me }
	:: d_step { me & CORRECT && SIZE(byzantine | wiped) < T ->
		confirmed = confirmed | me & ~departed; byzantine = byzantine | me; erase() }
	:: d_step { me & CORRECT && SIZE(byzantine | wiped) < T && !lost ->
		erase(); wiped = wiped | me; lost = ONE_LOSS }
	:: atomic { me & wiped & ~GROUP -> recover(false) }
	:: atomic { me & wiped -> recover(true) }
	od
}

/* A view change drops the entry if the logs without it suffice. The log of a barred replica does not count towards
 * n-t, but the view change waits for it. Without BARRED_REPORTS, that replica is silent although it is not a fault.
 */
#define EMPTY_LOGS (byzantine | departed & ~stored)
#define SUFFICE(logs, excused) (SIZE(logs) >= N - T && NO_ANARCHY(EVERYONE & ~(logs) & ~(excused)))
#define DROPS(bar, earlier, faults) \
	SUFFICE((EMPTY_LOGS & ~(bar) | (earlier)) & ~(faults), (BARRED_REPORTS -> (bar) & ~stored : (bar)) & ~(faults))

active proctype viewChange() {
end:	do
	:: d_step { LATER_VIEW == 2 && DROPS(barred, premature, rejoined) || DROPS(longBar, 0, 0) -> dropped = true }
	:: d_step { final -> assert(!dropped) }
	od
}
