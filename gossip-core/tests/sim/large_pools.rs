//! Pools of more than 16 members, which don't repeat news that everyone has: rule 25 of `MEMBERSHIP.md`.

mod campaign;
mod costs;
mod delays;
mod fleet;
mod gaps;
mod processors;
mod starved;
