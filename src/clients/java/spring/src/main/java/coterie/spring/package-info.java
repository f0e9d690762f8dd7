/**
 * A back end for Spring's cache abstraction. Start with {@link coterie.spring.CoterieCacheManager}.
 */
package coterie.spring;
