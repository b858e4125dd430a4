import java.io.IOException;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ForkJoinPool;
import java.util.function.LongSupplier;

/** What an application or its machine can do to the library. */
final class Surroundings {
    private Surroundings() {}

    /** Blocks all threads of the common pool until the FIFO has had a writer. */
    static void fillCommonPool(Path fifo, Runnable whenFull) throws InterruptedException, IOException {
        CountDownLatch blocked = new CountDownLatch(ForkJoinPool.getCommonPoolParallelism());
        CountDownLatch opened = new CountDownLatch(1);
        for (long i = blocked.getCount(); i > 0; i--) {
            ForkJoinPool.commonPool().submit(() -> {
                blocked.countDown();
                opened.await();
                return null;
            });
        }
        blocked.await();
        whenFull.run();
        Files.readString(fifo);
        opened.countDown();
    }

    /** Advances the clocks that the library reads, except for System.nanoTime. */
    static void suspend(Duration duration) throws ReflectiveOperationException {
        Object clock = clockField("SYSTEM").get(null);
        for (Field source : List.of(clockField("boot"), clockField("wall"))) {
            LongSupplier real = (LongSupplier) source.get(clock);
            source.set(clock, (LongSupplier) () -> real.getAsLong() + duration.toNanos());
        }
    }

    private static Field clockField(String name) throws ReflectiveOperationException {
        Field field = Class.forName("coordd.Clock").getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }
}
