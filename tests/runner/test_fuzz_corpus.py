"""A fuzz target of the campaign gets the short run only if a long run has grown its corpus."""

import os
import shutil
import subprocess

from tests.support.node import TOP


def test_the_corpus_is_kept_and_shortens_later_runs(tmp_path):
    corpus = tmp_path / "fuzz/target"

    def fuzz(status=0, **variables):
        """Returns the fuzzer's time limit, and the number of inputs with which it started."""
        fuzzer = f'echo "${{1#*=}}" $(ls "$2" | wc -l); mktemp -p "$2" >&2; exit {status}'
        environment = {name: value for name, value in os.environ.items() if name != "TEST_FUZZ_SECONDS"} | variables
        done = subprocess.run(["bash", TOP / "tests/fuzz/resume.sh", corpus, "seeds", "sh", "-c", fuzzer, "sh"], env=environment,
                              capture_output=True, text=True, check=False)
        assert done.returncode == status, done.stderr
        return tuple(map(int, done.stdout.split()))

    assert [fuzz(status=1), fuzz(TEST_FUZZ_SECONDS="5"), fuzz(), fuzz(status=1)] == [(600, 0), (5, 1), (600, 2), (60, 3)]
    assert fuzz(TEST_FUZZ_SECONDS="600") == (600, 4)
    shutil.rmtree(corpus)
    assert fuzz() == (600, 0)
