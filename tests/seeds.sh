#!/bin/sh
# Runs a campaign of the simulator in the build of the tests, which has the debug assertions. Run it in the checkout.
#
#   seeds.sh promises|publications SEEDS FIRST       the output stays in target/promises.txt or target/publications.txt
#   seeds.sh scenarios SEEDS FIRST [FILTER...]       the scenarios with many faults, or those of the filters
#
# FIRST is a seed, or `random`. With PUBLISH=1, the first form writes its failure rates into design/RELIABILITY.md.
set -eu
cargo=${CARGO:-cargo} python=${PYTHON:-python3}
campaign=$1 seeds=$2 first=$3
shift 3
[ "$first" != random ] || first=$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')

if [ "$campaign" = scenarios ]; then
    [ $# -gt 0 ] || set -- survives_everything_at_once a_host_that_was_away members_that_reach_each_other a_quick_restart little_cpu_time
    # bench/bench.py runs these.
    for measurement in crowd::thousands each_part_of_lifeguard relay_table:: costs::table delays::table tunnels::table; do
        set -- --skip "$measurement" "$@"
    done
    "$cargo" test --locked -p gossip-core --test sim --no-run
    for begun in $(seq 0 20 $((seeds - 1))); do
        echo "GOSSIP_SIM_FIRST=$((first + begun)) GOSSIP_SIM_SEEDS=$((seeds - begun < 20 ? seeds - begun : 20))" \
            "'$cargo' test --quiet --locked -p gossip-core --test sim -- --include-ignored $*"
    done | xargs -P "$(nproc)" -L 1 env
    exit
fi

saved=${CARGO_TARGET_DIR:-target}/$campaign.txt
"$cargo" test --locked -p gossip-core --test "$campaign" --no-run
"$python" bench/campaigns.py --stamp >"$saved"
{
    status=0
    GOSSIP_SIM_FIRST=$first GOSSIP_SIM_SEEDS=$seeds "$cargo" test --quiet --locked -p gossip-core --test "$campaign" \
        deployments -- --nocapture 2>&1 || status=$?
    echo "$status" >"$saved.status"
} | tee -a "$saved"
grep -E '^seeds |^worst delay|^(safety|eventually|timeliness): ' "$saved" || true
[ -z "${PUBLISH:-}" ] || "$python" bench/campaigns.py "$saved"
exit "$(cat "$saved.status")"
