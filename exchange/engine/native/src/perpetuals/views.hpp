// Queries about perpetuals, as rows of view_rows.py.
#pragma once

#include "perpetuals/liquidation.hpp"

namespace lockstep::perp {

inline void show_contract(State& s, Out& rows, uint32_t instrument_id) {
  const Listing* l = s.listing(instrument_id);
  if (!l || !l->perpetual) return;
  const Contract& c = *l->perpetual;
  put_row(rows, PerpetualView{c.terms, c.mark, c.index_price, l->supplied.until_ts_ns, funding_rate(c, s.rules_version),
                              c.last_funding_rate, c.next_funding_ns, c.open_interest,
                              s.balance(fund_of(*l), l->currency_id), s.perpetuals.endangered.size()});
}

inline void show_fund_covers(State& s, Out& rows) {
  for (auto& [id, contract] : s.perpetuals.contracts)
    if (const Listing& l = s.at(id); !l.is_retired())
      put_row(rows, FundCoverView{id, fund_means(s, l), fund_cover(s, l), l.currency});
}

inline void show_wallets(State& s, Out& rows, uint32_t account_id) {
  if (account_id >= s.perpetuals.accounts.size()) return;
  std::set<PoolId> wallets;
  for (auto& [id, p] : s.perpetuals.of(account_id).positions) wallets.insert(p.wallet());
  for (auto& [pool, amount] : s.perpetuals.balances_of(account_id)) wallets.insert(PoolId{account_id, pool.wallet_id});
  for (const PoolId& wallet : wallets) {
    const Listing& l = s.at(wallet.wallet_id);
    PoolWorth w = worth_of(s, wallet);
    Int256 spare = available(s, wallet);
    put_row(rows, WalletView{w.balance, s.in_perpetuals(account_id, l.currency_id) - w.balance, w.equity - w.balance,
                             w.initial, w.equity - w.initial - w.funding_owed - spare, w.maintenance, max(spare, 0),
                             removable(s, wallet), l.currency});
  }
}

inline void show_positions(State& s, Out& rows, uint32_t account_id, bool ranked) {
  if (account_id >= s.perpetuals.accounts.size()) return;
  for (auto& [id, p] : s.perpetuals.of(account_id).positions) {
    Perpetual& c = contract_of(p);
    uint64_t rank = 0, count = 0;
    if (ranked && p.qty())
      for (const RankKey& other : c.side(p.qty() > 0).by_rank) {
        ++count;
        rank += !ranks_before(p.rank, other, c.mark);
      }
    PoolWorth w = worth_of(s, p.pool());
    Int256 initial = initial_for(p, marked_value(p));
    put_row(rows, PerpetualPositionView{p.instrument_id, p.leverage, p.mode, p.qty(), p.cost(), c.mark,
                                        unrealised_of(p), p.is_isolated() ? w.balance : Int256(), initial,
                                        initial_for(p, orders_of(s, p).worst()) - initial, maintenance_of(p),
                                        w.surplus(), funding_due(p), rank, count, p.side});
  }
}

}  // namespace lockstep::perp
