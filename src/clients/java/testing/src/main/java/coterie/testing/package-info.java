/**
 * Temporary clusters of real nodes for an application's tests. Use
 * {@link coterie.testing.CoterieTest} with JUnit 5, or {@link coterie.testing.LocalCluster} with
 * any test framework.
 */
package coterie.testing;
