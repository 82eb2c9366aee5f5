"""Chooses the jobs of a run from the tiers, by the command line and by the record of earlier runs."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from runner.jobs import Job, Outcome, Result
from runner.record import Record
from runner.schedule import with_prerequisites

# It returns the builds, and those jobs of the given tiers that are known after the named builds.
Catalogue = Callable[[Sequence[str], Sequence[str]], tuple[Sequence[Job], Mapping[str, Sequence[Job]]]]

TIERS = ("quick", "ci", "release")
# The builds that reveal the Rust tests.
LISTING = {"quick": ["test-programs"], "ci": ["all-test-programs"], "release": ["all-test-programs"]}


@dataclass
class Selection:
    """`names` are jobs or parts. Without names, it has all jobs of the tiers."""

    catalogue: Catalogue
    record: Record
    tiers: Sequence[str]
    names: Sequence[str] = ()
    may_reuse: bool = True
    has_pauses: bool = False
    # The known jobs of the tiers, and those of them that the command line asks for.
    known: dict[str, list[Job]] = field(default_factory=dict)
    chosen: list[Job] = field(default_factory=list)

    def plan(self, results: Sequence[Result]) -> list[Job]:
        """The jobs to run, with the builds that they need."""
        built = [result.job.name for result in results if result.job.is_build and result.status == 0]
        tiers = self.tiers or (TIERS if self.names else ["quick"])
        builds, found = self.catalogue(tiers, built)
        self.known = {tier: [replace(job, has_pauses=self.has_pauses) for job in found[tier]] for tier in found}
        self.chosen = [job for tier, jobs in self.known.items() for job in jobs if self._is_chosen(job, tier)]
        names = {job.name for job in self.chosen}
        self.chosen = [job for job in self.chosen if job.included_in not in names or job.name in self.names]

        ran = {result.job.name for result in results}
        wanted = [job for job in self.chosen if job.name in ran or not self.is_settled(job)]
        # Only a build can tell whether a part has further jobs, or whether an unknown name is that of a Rust test.
        if not self.names or not set(self.names) <= {job.name for job in self.chosen if job.part not in self.names}:
            wanted += [job for job in builds if any(job.name in LISTING[tier] for tier in tiers)]
        wanted += [job for job in builds if job.name in ran]
        return with_prerequisites(wanted, [*builds, *self._all_known()])

    def is_settled(self, job: Job) -> bool:
        """Whether the recorded result is reused. A failure is reused too, unless the user asks for that very job again."""
        entry = self.record.current(job) if job.is_reusable and self.may_reuse and "release" in self.tiers else None
        if entry is None:
            return False
        return entry.outcome == Outcome.PASSED or (entry.outcome == Outcome.FAILED and job.name not in self.names)

    def unknown_names(self) -> list[str]:
        return sorted(set(self.names) - {name for job in self.chosen for name in (job.name, job.part)})

    def _all_known(self) -> Iterable[Job]:
        return (job for jobs in self.known.values() for job in jobs)

    def _is_chosen(self, job: Job, tier: str) -> bool:
        # A part leaves out the release tier, which takes hours, unless the user has named that tier.
        has_parts = tier in self.tiers or tier != "release"
        return not self.names or job.name in self.names or (job.part in self.names and has_parts)
