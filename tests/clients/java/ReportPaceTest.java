package coordd;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

class ReportPaceTest {
    @Test
    void independentTasksDoNotDelayTheNextRequestOfAWorker() {
        for (int added = 1; added < 4; added++) {
            ReportPace pace = new ReportPace();
            pace.started(0, added);
            assertEquals(0, pace.gatherTime(added));
        }
    }
}
